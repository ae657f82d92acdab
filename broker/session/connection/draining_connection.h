// What a drain (broker/shard/client_drain.h) asks of one connection, whatever its protocol.
#pragma once

namespace ringtail::broker {

class ClientConnection;

// A temporary view of the connection, on its shard.
class DrainingConnection {
 public:
  explicit DrainingConnection(ClientConnection& connection) : connection_(connection) {}

  void stop_deliveries();
  void resume_deliveries();
  // It has a consumer that could continue through another node.
  bool consumes_lasting_queue() const;
  // It has deliveries that would be requeued if it were closed now.
  bool holds_deliveries() const;

  // Stops or resumes reading the client's input. A socket is held only if the client awaits a
  // confirm or commit, because other publishers would not resend what stays unread. Without a
  // socket, calls must alternate.
  void hold_input(bool hold);
  // All input that was read has been answered, and the answers are written.
  bool is_quiet() const;
  // It is not quiet again until its queues have stored and replicated its acknowledgements, and
  // the deliveries that they had already sent have arrived.
  void flush_queues();
  // Only after hold_input(true).
  void close(const char* reason);

 private:
  ClientConnection& connection_;
};

}  // namespace ringtail::broker
