#include "broker/protocol/stomp/client.h"

#include <fmt/format.h>

#include "broker/auth/auth.h"

namespace ringtail::broker {

// A header without a name is left out.
void StompClient::write_frame(std::string_view command,
                              std::initializer_list<stomp::Frame::Header> headers,
                              std::string_view body) {
  std::string frame = fmt::format("{}\n", command);
  for (const auto& [name, value] : headers) {
    if (!name.empty()) stomp::append_header(frame, name, value, version_);
  }
  if (!body.empty()) frame += fmt::format("content-length:{}\n", body.size());
  frame.append(1, '\n').append(body).append({'\0', '\n'});
  out().append_copy(frame.data(), frame.size());
}

void StompClient::fail(const StompError& error, std::optional<stomp::Frame::Header> extra) {
  if (ending()) return;
  log(runtime::LogLevel::kWarning,
      fmt::format("closing the connection: {}: {}", error.message,
                  for_log(error.detail.substr(0, error.detail.find('\n')))));
  if (!extra && receipt_) extra.emplace("receipt-id", *receipt_);
  write_frame("ERROR",
              {{"message", error.message},
               {"content-type", "text/plain"},
               {"version", "1.0,1.1,1.2"},
               extra.value_or(stomp::Frame::Header())},
              error.detail);
  end();
}

void StompClient::add_receipt(const std::optional<std::string>& id, bool confirmed) {
  if (ending() || (!id && !confirmed)) return;
  const Receipt& added = receipts_.push_back({.publish = session_->publisher().last_id(),
                                              .id = id,
                                              .of_send = confirmed,
                                              .names_commit = !id && receipt_,
                                              .settled = !confirmed});
  receipt_bytes_.set(receipt_bytes_.size() + added.size());
  write_receipts();
}

void StompClient::confirm_receipts(PublishId id, bool multiple, bool accepted) {
  std::size_t at = multiple ? 0 : runtime::partition_index(receipts_, [id](const Receipt& one) {
    return one.publish < id;
  });
  for (; at < receipts_.size() && receipts_[at].publish <= id; ++at) {
    if (!std::exchange(receipts_[at].settled, true)) receipts_[at].accepted = accepted;
  }
  write_receipts();
}

// The receipt of a COMMIT follows those of its messages, unless the COMMIT is still in progress.
std::optional<std::string> StompClient::first_commit_receipt() const {
  for (std::size_t at = 0; at < receipts_.size(); ++at) {
    if (!receipts_[at].of_send) return receipts_[at].id;
  }
  return receipt_;
}

void StompClient::write_receipts() {
  for (; !receipts_.empty() && receipts_.front().settled && !ending(); receipts_.pop_front()) {
    const Receipt& due = receipts_.front();
    if (!due.accepted) {
      receipt_ = due.names_commit ? first_commit_receipt() : due.id;
      return fail({"Message refused", "A queue has refused the message, or is down.\n"});
    }
    if (due.id) write_frame("RECEIPT", {{"receipt-id", *due.id}});
    receipt_bytes_.set(receipt_bytes_.size() - due.size());
  }
}

}  // namespace ringtail::broker
