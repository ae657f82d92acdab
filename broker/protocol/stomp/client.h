// What the parts of a STOMP connection share, and its receipts.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "broker/codec/stomp/frame.h"
#include "broker/protocol/stomp/destination.h"
#include "broker/runtime/fifo.h"
#include "broker/session/connection/stream_connection.h"
#include "broker/session/held_bytes.h"
#include "broker/session/session.h"

namespace ringtail::broker {

class StompClient : public StreamConnection {
 public:
  const runtime::StompConfig& config() const { return services().config.stomp; }
  stomp::Version version() const { return version_; }
  const std::string& session_id() const { return session_id_; }
  Session& session() { return *session_; }

  // Sends ERROR and ends the connection, as the standard requires.
  void fail(const StompError& error, std::optional<stomp::Frame::Header> extra = {});
  bool accepts(const StompRefusal& refusal) {
    if (refusal) fail(*refusal);
    return !refusal;
  }
  // Receipts go out in order. With `confirmed`, this one waits for the latest publish.
  void add_receipt(const std::optional<std::string>& id, bool confirmed = false);

 protected:
  using StreamConnection::StreamConnection;

  void write_frame(std::string_view command, std::initializer_list<stomp::Frame::Header> headers,
                   std::string_view body = {});
  void confirm_receipts(PublishId id, bool multiple, bool accepted);
  bool owes_receipts() const { return !receipts_.empty(); }
  // So many receipts wait behind an unconfirmed message that no further frame is handled.
  // The messages of a group are confirmed only after its end, so a group continues.
  bool has_receipt_backlog() const {
    return receipt_bytes_.size() > kReceiptBytesMax && !committing_;
  }

  std::optional<Session> session_;
  stomp::Version version_ = stomp::Version::kV10;
  std::string session_id_;
  std::optional<std::string> receipt_;  // of the frame in progress
  bool committing_ = false;             // between Publisher::begin_group() and release_kept()

 private:
  static constexpr std::size_t kReceiptBytesMax = 4 * 1024 * 1024;

  struct Receipt {
    std::size_t size() const { return id ? sizeof(Receipt) + id->size() : 0; }

    PublishId publish = 0;  // the latest one when it was added
    std::optional<std::string> id = {};
    bool of_send = false;
    bool names_commit = false;  // its SEND has no receipt, but its COMMIT has one
    bool settled = false;
    bool accepted = true;
  };

  void write_receipts();
  std::optional<std::string> first_commit_receipt() const;

  runtime::Fifo<Receipt, 16> receipts_;
  CountedBytes receipt_bytes_;
};

}  // namespace ringtail::broker
