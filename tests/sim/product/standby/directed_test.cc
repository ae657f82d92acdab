// Promotions of a standby that meet one chosen difficulty.
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <functional>
#include <string>
#include <vector>

#include "broker/runtime/log/log.h"
#include "broker/standby/standby_runner.h"
#include "tests/sim/product/standby/application.h"
#include "tests/sim/product/stream_client.h"

namespace ringtail::sim::product::paired::directed_test {

namespace {

using cluster::metadata::View;

// Seeds with one node at each site, and with three.
constexpr std::uint64_t kSingleNodes = 1;
constexpr std::uint64_t kThreeNodes = 4;
constexpr Ms kOneWayDelay = 100;
constexpr std::uint64_t kBytesPerSecond = 400'000;

template <typename Change>
void for_each_link_path(Sites& s, const Change& change) {
  for (const Site& site : s.sites) {
    for (const std::uint32_t from : site.nodes) {
      for (const std::uint32_t to : s.other(site).nodes)
        change(s.cluster.world.network().paths(), s.cluster.host(from), s.cluster.host(to));
    }
  }
}

using Step = std::function<void(Session&)>;

// `prepare` runs before the sites are paired, and `play` once the standby is complete.
void run_paired(std::uint64_t seed, const Step& prepare, const Step& play) {
  runtime::set_log_level(runtime::LogLevel::kNone);
  Sites s(seed);
  s.cluster.world.set_buggify(false);
  s.cluster.sizes.journal = queue::store::StoreOptions().journal;
  s.cluster.memory_budget = runtime::Config().queue_memory_budget;
  s.feed_budget = 0;
  for_each_link_path(s, [](auto& paths, auto& from, auto& to) {
    paths.set_delay(from, to, kOneWayDelay * runtime::kMillisecondNs,
                    kOneWayDelay * runtime::kMillisecondNs);
  });
  const auto start = [&s](const View& view) {
    return broker::standby::start_standby(
        view, "/", "amqp://guest:guest@" + BrokerCluster::address_of(s.primary->nodes[0]), 1);
  };
  s.fibers.run([&] {
    try {
      s.cluster.start_all();
      for (Site& site : s.sites) {
        s.await("the nodes", [&] { return s.is_healthy(site); });
        site.has_clients = true;
      }
      Session session(s, *s.primary, s.primary->nodes[0]);
      declare_exchanges(session);
      prepare(session);
      s.await("start_standby", [&] { return s.operate(s.standby(), start); });
      s.await("a complete copy", [&] { return s.role(s.standby())->progress.complete_ms != 0; });
      play(session);
    } catch (const Stuck& stuck) {
      if (!stuck.why.empty()) s.fail(stuck.why);
    } catch (const ClientError& error) {
      s.fail(fmt::format("a client has failed with code {}", error.code));
    }
  });
  CHECK_MESSAGE(s.violations.empty(), fmt::format("{}", fmt::join(s.violations, "\n")));
}

void run_switch(std::uint64_t seed, const Step& prepare, const Step& play) {
  const auto request = [](const View& view) {
    return broker::standby::request_switch(view, "/", 1);
  };
  run_paired(seed, prepare, [&](Session& session) {
    session.s.await("the request", [&] { return session.s.operate(session.s.standby(), request); });
    play(session);
  });
}

void await_state(Sites& s, const Site& site, SiteState state) {
  s.await(fmt::format("{} to be {}", site.name, name_of(state)),
          [&] { return s.is_in_state(site, state); });
}

}  // namespace

TEST_CASE("a switch survives a power loss that forgets the last, transient message") {
  std::uint64_t seed = kSingleNodes;
  amqp::FieldTable arguments;
  SUBCASE("unmirrored") {}
  SUBCASE("mirrored") {
    seed = kThreeNodes;
    arguments.set("x-ha-policy", "all");
  }
  const auto prepare = [&](Session& session) {
    declare_bound_queue(session, "q", arguments);
    CHECK(session.client->publish(kDirectExchange, "q", "persistent", {}));
    session.client->persistent = false;
    CHECK(session.client->publish(kDirectExchange, "q", "transient", {}));
  };
  for (Ms moment = 0; moment <= 12 * kOneWayDelay; moment += 2 * kOneWayDelay) {
    CAPTURE(moment);
    run_switch(seed, prepare, [moment](Session& session) {
      Sites& s = session.s;
      await_state(s, s.sites[0], SiteState::kDemoted);
      s.fibers.pass(moment);
      s.lose_site(s.sites[0]);
      s.restore_site(s.sites[0]);
      await_state(s, s.sites[1], SiteState::kPrimary);
      await_state(s, s.sites[0], SiteState::kStandby);
      s.await("the way back", [&] { return s.role(s.sites[0])->progress.complete_ms != 0; });
      CHECK(Session(s, s.sites[1], s.sites[1].nodes[0]).client->get("q") == "persistent");
    });
  }
}

TEST_CASE("a switch goes on for as long as its drain copies messages, and no longer") {
  constexpr int kQueues = 24;
  const auto prepare = [](Session& session) {
    for (int number = 0; number < kQueues; ++number) {
      const std::string name = std::to_string(number);
      declare_bound_queue(session, name, {});
      session.client->call<amqp::QueueBindOk>(amqp::QueueBind{
          .queue = name, .exchange = "amq.fanout", .routing_key = "", .arguments = {}});
    }
  };
  Ms until_drain = 0;
  run_switch(kSingleNodes, prepare, [&](Session& session) {
    const Ms began = session.s.now();
    await_state(session.s, session.site, SiteState::kDraining);
    until_drain = session.s.now() - began;
  });

  bool is_cut = false;
  SUBCASE("the link is slow") {}
  SUBCASE("the link is cut") { is_cut = true; }
  run_switch(kSingleNodes, prepare, [&](Session& session) {
    Sites& s = session.s;
    s.fibers.pass(until_drain - kOneWayDelay);
    std::string body(1'000'000, 0);
    for (char& one : body) one = static_cast<char>(s.between(0, 255));
    session.client->send_message("amq.fanout", "", body);
    for_each_link_path(s, [](auto& paths, auto& from, auto& to) {
      paths.set_bandwidth(from, to, kBytesPerSecond);
    });
    await_state(s, session.site, SiteState::kDraining);
    s.fibers.pass(broker::standby::kDrainTimeoutMs + 5000);
    CHECK(s.is_in_state(session.site, SiteState::kDraining));
    if (is_cut) s.set_link_cut(true);
    await_state(s, s.sites.at(is_cut ? 0 : 1), SiteState::kPrimary);
    s.await("the last queue", [&] {
      const auto stats = s.stats(s.sites.at(is_cut ? 0 : 1), std::to_string(kQueues - 1));
      return stats && stats->messages_ready == 1;
    });
  });
}

TEST_CASE("a standby drops what the primary's length limit has dropped, and nothing else") {
  constexpr int kLimit = 10;
  const auto prepare = [](Session& session) {
    declare_bound_queue(session, "q", amqp::FieldTable().set("x-max-length", kLimit));
  };
  run_paired(kSingleNodes, prepare, [&](Session& session) {
    Sites& s = session.s;
    session.client->subscribe("q", 1);
    for (int number = 0; number < 10 * kLimit; ++number) {
      CHECK(session.client->publish(kDirectExchange, "q", std::to_string(number), {}));
    }
    s.await("a complete copy", [&, since = s.now()] {
      return s.complete_time(s.standby(), *s.role(s.standby())) > since;
    });
    // The limit does not count the message that the consumer holds.
    CHECK(s.stats(s.standby(), "q").value().messages_ready == kLimit + 1);
  });
}

TEST_CASE("a stream that is promoted while it catches up knows the ids of its messages") {
  constexpr std::uint64_t kMessages = 100;
  const auto prepare = [](Session& session) {
    declare_bound_queue(session, "log", amqp::FieldTable().set("x-queue-type", "stream"));
  };
  run_paired(kSingleNodes, prepare, [&](Session& session) {
    Sites& s = session.s;
    Site& heir = s.standby();
    StreamClient writer(s.endpoint(session.node));
    writer.declare_publisher("log", "writer");
    writer.publish(1, std::vector(kMessages, std::string(10'000, 'x')));
    const auto copied = [&] { return s.stats(heir, "log").value().messages_ready; };
    s.await("the first page", [&] { return copied() > 0; });
    s.lose_site(session.site);
    s.operate(heir,
              [](const View& view) { return broker::standby::force_promotion(view, "/", 2); });
    await_state(s, heir, SiteState::kPrimary);
    CHECK(copied() < kMessages);
    CHECK(StreamClient(s.endpoint(heir.nodes[0])).query_sequence("log", "writer") == copied());
  });
}

}  // namespace ringtail::sim::product::paired::directed_test
