// The estimated memory of a node's client connections and their channels, and its limit (decision
// 0055). Owned by its BrokerShard, and used on that shard's thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/runtime/node_count.h"
#include "broker/topology/declarations.h"

namespace ringtail::broker {

class ConnectionBudget {
 public:
  static constexpr std::size_t kConnectionBytes = 4096;
  static constexpr std::size_t kTlsBytes = std::size_t{16} * 1024;
  // A channel, an AMQP 1.0 link, or the session of an MQTT or STOMP connection.
  static constexpr std::size_t kChannelBytes = 2048;
  static constexpr std::size_t kAmqp10SessionBytes = 256;

  // Bytes that count until this is destroyed. The budget must outlive it.
  class Share {
   public:
    Share(ConnectionBudget& budget, std::size_t size) : budget_(budget) { add(size); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;
    ~Share() { remove(size_); }

    void add(std::size_t size) {
      size_ += size;
      budget_.count_.replace(0, size);
    }
    void remove(std::size_t size) {
      size_ -= size;
      budget_.count_.replace(size, 0);
    }

   private:
    ConnectionBudget& budget_;
    std::size_t size_ = 0;
  };

  explicit ConnectionBudget(runtime::NodeCount count) : count_(count) {}

  void set_limit(std::uint64_t limit) { limit_ = limit; }
  std::uint64_t limit() const { return limit_; }
  std::uint64_t used() const { return count_.total(); }

  // Sockets are taken a little beyond the limit, so that their clients hear why they are refused.
  Refusal refuse_socket() const;
  Refusal refuse_connection() const;
  // `open`: the channels that the connection has. The last quarter of the budget is kept for new
  // connections and their first channels, so that a consumer can still come and end an alarm.
  Refusal refuse_channel(std::size_t open) const;

 private:
  runtime::NodeCount count_;
  std::uint64_t limit_ = 0;
};

}  // namespace ringtail::broker
