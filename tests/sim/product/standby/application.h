// What uses a few queues of the paired vhost, at whichever site serves, and judges what they hold.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/product/amqp091_client.h"
#include "tests/sim/product/standby/sites.h"

namespace ringtail::sim::product::paired {

// Each queue is bound to both exchanges with its own name.
inline constexpr const char* kDirectExchange = "direct";
inline constexpr const char* kDelayedExchange = "later";
inline constexpr const char* kDelayQueue = "amq.delayed.later";

// What the standby showed when it was promoted by force.
struct Promotion {
  std::size_t branch = 0;  // that it had followed
  Ms complete = 0;
  std::vector<std::string> exempt;

  bool covers(const std::string& queue) const;
};

// One connection to a site. The constructor throws ClientError if the site refuses it.
struct Session {
  Session(Sites& sites, Site& its_site, std::uint32_t its_node);

  // Whether the same master has served this connection all the time. Then a confirm shows that
  // whatever the channel sent to the queue before has taken effect.
  bool has_steady_master(const std::string& queue, const std::optional<MasterId>& first) const;

  Sites& s;
  Site& site;
  const std::uint32_t node;
  const Ms began;
  std::unique_ptr<Amqp091Client> client;
  std::size_t branch = 0;
};

class Application {
 public:
  explicit Application(Sites& sites) : s_(sites) {}
  virtual ~Application() = default;

  // May be repeated.
  virtual void declare(Session& session) = 0;
  // Starts its clients, which work while Sites::has_traffic is set.
  virtual void start() = 0;
  // Adds the next branch.
  virtual void fork(const Promotion& promotion) = 0;
  // Reads all that a healthy site without traffic has, and removes nothing that it need not.
  virtual void verify(Site& site) = 0;
  // Its queues whose messages stay while there is no traffic.
  virtual std::vector<std::string> steady_queues() const { return {}; }
  bool is_idle() const { return working_ == 0; }

 protected:
  // Runs `work` after each pause, mostly at the primary. A ClientError ends only one run.
  void repeat(Ms least, Ms most, const std::string& queue, std::function<void(Session&)> work);
  // Waits until no client holds a message of the queue.
  void await_no_consumers(const Site& site, const std::string& queue);
  // Draws the queue's replication.
  amqp::FieldTable draw_queue_type(bool may_be_quorum = true);

  Sites& s_;

 private:
  int working_ = 0;
};

void declare_exchanges(Session& session);
void declare_bound_queue(Session& session, const std::string& name,
                         const amqp::FieldTable& arguments);
// The number after `marker` in a payload.
std::optional<std::size_t> number_after(std::string_view marker, std::string_view payload);

enum class QueueKind : std::uint8_t {
  kPlain,
  kUnconsumed,
  kPriorities,
  kRetried,
  kGrouped,
  kLimited,
  kPurged,
  kRedeclared,
  kDeduplicated,
  kDelayed
};

std::unique_ptr<Application> make_queue_application(Sites& s, const std::string& name,
                                                    QueueKind kind);
std::unique_ptr<Application> make_stream_application(Sites& s);
std::unique_ptr<Application> make_token_application(Sites& s);

}  // namespace ringtail::sim::product::paired
