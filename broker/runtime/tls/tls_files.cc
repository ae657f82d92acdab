// The one place of this folder that reads files.
#include "broker/runtime/config/config.h"
#include "broker/runtime/os/text_file.h"
#include "broker/runtime/tls/tls_context.h"

namespace ringtail::runtime {

namespace {

// All authorities of the world take a quarter of it.
constexpr std::size_t kPemFileMiB = 1;
constexpr std::size_t kRevocationListMiB = 16;

Status read_file(const std::string& path, const std::string& what, std::string& text,
                 std::size_t limit_mib = kPemFileMiB) {
  if (path.empty()) return {};
  const Result<std::string> content = read_whole_file(path, what, limit_mib);
  RT_TRY(content.status());
  text += content.value();
  return {};
}

Status read_revocation_lists(const std::string& directory, std::string& text) {
  const auto paths = files_in(directory, "revocation list directory");
  RT_TRY(paths.status());
  for (const std::string& path : paths.value()) {
    std::string list;
    RT_TRY(read_file(path, "revocation list", list, kRevocationListMiB));
    // Skipping a list in DER form would admit the certificates that it revokes.
    if (list.find("-----BEGIN ") == std::string::npos) {
      return {Code::kInvalid, "revocation list '" + path + "' is not in PEM form"};
    }
    text += list + '\n';
  }
  return {};
}

}  // namespace

Result<TlsFiles> read_tls_files(const TlsConfig& config) {
  TlsFiles files;
  RT_TRY(read_file(config.cert_file, "certificate file", files.certificate));
  RT_TRY(read_file(config.key_file, "key file", files.key));
  RT_TRY(read_file(config.ca_file, "certificate authorities file", files.authorities));
  if (config.crl_check == CrlCheck::kNone) return files;
  for (const std::string& directory : config.crl_directories) {
    RT_TRY(read_revocation_lists(directory, files.revocation_lists));
  }
  return files;
}

}  // namespace ringtail::runtime
