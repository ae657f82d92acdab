#include "broker/auth/passwords.h"

#include <array>

#include "broker/runtime/bytes.h"
#include "broker/runtime/text/pattern.h"

namespace ringtail::broker {

using cluster::metadata::PasswordHashing;
using cluster::metadata::UserRecord;

namespace {

// A digest that no password has: its salt is no byte string that hash_password() was given.
constexpr std::string_view kNobodysSalt = "none";

runtime::DigestAlgorithm algorithm_of(PasswordHashing hashing) {
  switch (hashing) {
    case PasswordHashing::kSha256:
      return runtime::DigestAlgorithm::kSha256;
    case PasswordHashing::kSha512:
      return runtime::DigestAlgorithm::kSha512;
    case PasswordHashing::kMd5:
      return runtime::DigestAlgorithm::kMd5;
  }
  return runtime::DigestAlgorithm::kSha256;
}

}  // namespace

std::string hash_password(PasswordHashing hashing, std::string_view password,
                          std::string_view salt) {
  return runtime::salted_hash(algorithm_of(hashing), password, salt);
}

PasswordHashing configured_hashing(const runtime::PasswordRules& rules) {
  if (rules.hashing.ends_with("sha512")) return PasswordHashing::kSha512;
  return rules.hashing.ends_with("md5") ? PasswordHashing::kMd5 : PasswordHashing::kSha256;
}

std::string password_fault(const runtime::PasswordRules& rules, std::string_view password) {
  if (password.size() < rules.min_length) {
    return "minimum required password length is " + std::to_string(rules.min_length);
  }
  if (rules.pattern.empty()) return {};
  const auto pattern = runtime::Pattern::compile(rules.pattern);
  if (pattern.ok() && pattern.value().matches(password)) return {};
  return "provided password does not match the validator regular expression";
}

std::string make_salt(runtime::Rng& rng) {
  std::array<std::uint8_t, kPasswordSaltSize> bytes{};
  rng.fill_secure(bytes);
  return std::string(runtime::as_text(bytes));
}

bool equal_in_constant_time(std::string_view a, std::string_view b) {
  // The length of the secret may show, its content not.
  unsigned difference = a.size() == b.size() ? 0 : 1;
  for (std::size_t i = 0; i < a.size(); ++i) {
    const auto other = b.empty() ? 0U : static_cast<unsigned char>(b[i % b.size()]);
    difference |= static_cast<unsigned char>(a[i]) ^ other;
  }
  return difference == 0;
}

bool password_matches(const UserRecord& user, std::string_view password) {
  const std::string_view kept = user.password_hash;
  if (kept.size() <= kPasswordSaltSize) return no_password_matches(password);
  const std::string given =
      hash_password(user.hashing, password, kept.substr(0, kPasswordSaltSize));
  return equal_in_constant_time(given, kept);
}

bool no_password_matches(std::string_view password) {
  const std::string given = hash_password(PasswordHashing::kSha256, password, kNobodysSalt);
  // Compared as a known user's would be, with something that differs from it for certain.
  std::string other = given;
  other.back() = static_cast<char>(~other.back());
  return equal_in_constant_time(given, other);
}

}  // namespace ringtail::broker
