// Exchanges.
#include <algorithm>
#include <array>
#include <optional>
#include <tuple>

#include "broker/http/body.h"
#include "broker/http/declaring.h"
#include "broker/http/listing.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/transport/limits.h"
#include "broker/http/views/binding_rows.h"
#include "broker/http/views/cluster_listing.h"
#include "broker/http/views/shapes.h"
#include "broker/routing/route_table.h"
#include "broker/shard/broker_shard.h"
#include "broker/topology/channel_names.h"

namespace ringtail::broker::http {

using cluster::metadata::DeclareExchange;
using cluster::metadata::DeleteExchange;
using cluster::metadata::ExchangeRecord;
using cluster::metadata::kDelayedPrefix;
using cluster::metadata::Outcome;
using cluster::metadata::View;

namespace {

using ExchangePtr = std::shared_ptr<const ExchangeRecord>;

struct ExchangeFigures {
  // What this node's clients have published to it.
  std::array<std::uint64_t, 2> totals{};
  runtime::Rates<2>::PerSecond rates{};
  // How many messages wait until they are due; none: it delays none, or nobody can say.
  std::optional<std::uint64_t> delayed;
};

void count_published(Call& call, const std::vector<ExchangePtr>& exchanges,
                     std::vector<ExchangeFigures>& all) {
  for (std::size_t from = 0; from < exchanges.size(); from += kPortion) {
    const std::size_t end = std::min(from + kPortion, exchanges.size());
    call.on_every_shard([&](BrokerShard& shard) {
      const std::uint64_t now_ms = shard.shard().env().clock().monotonic_ms();
      for (std::size_t i = from; i < end; ++i) {
        const Exchange* found = shard.routes().find(exchanges[i]->vhost, exchanges[i]->name);
        if (found == nullptr) continue;
        const ExchangeTraffic& traffic = RouteTable::traffic(*found);
        const auto rates = traffic.rates.per_second(now_ms, traffic.totals);
        for (std::size_t way = 0; way < rates.size(); ++way) {
          all[i].totals[way] += traffic.totals[way];
          all[i].rates[way] += rates[way];
        }
      }
    });
  }
}

// The queues in which they wait are asked, wherever these are led.
void count_delayed(Call& call, const std::vector<ExchangePtr>& exchanges,
                   std::vector<ExchangeFigures>& all) {
  std::vector<std::size_t> rows;
  std::vector<Call::QueuePtr> queues;
  for (std::size_t from = 0; from < exchanges.size(); from += kPortion) {
    const std::size_t end = std::min(from + kPortion, exchanges.size());
    call.read([&](const View& view) {
      for (std::size_t i = from; i < end; ++i) {
        auto queue =
            view.queue(exchanges[i]->vhost, std::string(kDelayedPrefix).append(exchanges[i]->name));
        if (queue == nullptr) continue;
        rows.push_back(i);
        queues.push_back(std::move(queue));
      }
    });
  }
  const std::vector<QueueAnswer> answers = call.ask_queues(queues, {QueueQuestion::What::kInspect});
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (answers[i].answer == queue::Answer::kOk) {
      all[rows[i]].delayed = answers[i].stats.messages_ready;
    }
  }
}

Json published_json(const ExchangeFigures& figures) {
  constexpr auto kIn = ExchangeTraffic::kIn;
  constexpr auto kOut = ExchangeTraffic::kOut;
  Json stats = Json::object();
  put_count(stats, "publish_in", figures.totals[kIn], figures.rates[kIn]);
  put_count(stats, "publish_out", figures.totals[kOut], figures.rates[kOut]);
  return stats;
}

// Of the whole cluster, by vhost and name; for a peer, of this node. Without exchanges that have
// nothing to tell.
Json exchange_figures(Call& call, const std::vector<ExchangePtr>& exchanges) {
  Json own = Json::object();
  if (call.request().flag("disable_stats")) return own;
  std::vector<ExchangeFigures> all(exchanges.size());
  count_published(call, exchanges, all);
  if (!call.for_peer()) count_delayed(call, exchanges, all);
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (all[i].totals[ExchangeTraffic::kIn] == 0 && !all[i].delayed) continue;
    Json& one = own[exchanges[i]->vhost][exchanges[i]->name];
    one["message_stats"] = published_json(all[i]);
    if (all[i].delayed) one["messages_delayed"] = *all[i].delayed;
  }
  return cluster_sum(call, std::move(own));
}

Json exchange_row(Call& call, const ExchangeRecord& exchange, const Json& figures) {
  Json json = exchange_json(exchange);
  if (call.request().flag("disable_stats")) return json;
  json["message_stats"] = published_json({});
  const auto vhost = figures.find(exchange.vhost);
  if (vhost != figures.end()) json.update(vhost->value(exchange.name, Json::object()));
  return json;
}

Response exchanges_response(Call& call, std::vector<ExchangePtr> exchanges) {
  std::sort(exchanges.begin(), exchanges.end(), [](const auto& a, const auto& b) {
    return std::tie(a->vhost, a->name) < std::tie(b->vhost, b->name);
  });
  const Json figures = exchange_figures(call, exchanges);
  if (call.for_peer()) return json_response(figures);
  Listing listing;
  listing.count = exchanges.size();
  listing.pages = true;
  listing.row = [&](std::size_t row) { return exchange_row(call, *exchanges[row], figures); };
  listing.name = [&](std::size_t row) { return std::string_view(exchanges[row]->name); };
  return list_response(call.request(), listing);
}

Response list_exchanges(Call& call) {
  std::vector<ExchangePtr> exchanges;
  call.read([&](const View& view) {
    view.for_each_vhost([&](const auto& vhost) {
      if (!call.may_see(view, vhost->name)) return;
      view.for_each_exchange(vhost->name,
                             [&](const auto& exchange) { exchanges.push_back(exchange); });
    });
  });
  return exchanges_response(call, std::move(exchanges));
}

Response exchanges_of_vhost(Call& call) {
  std::vector<ExchangePtr> exchanges;
  call.read([&](const View& view) {
    view.for_each_exchange(call.part(0),
                           [&](const auto& exchange) { exchanges.push_back(exchange); });
  });
  return exchanges_response(call, std::move(exchanges));
}

ExchangePtr find(Call& call) {
  ExchangePtr exchange;
  call.read([&](const View& view) {
    exchange = view.exchange(call.part(0), exchange_name(call.part(1)));
  });
  return exchange;
}

Response get_exchange(Call& call) {
  const ExchangePtr exchange = find(call);
  if (exchange == nullptr) return not_found();
  const Json figures = exchange_figures(call, {exchange});
  if (call.for_peer()) return json_response(figures);
  Json json = exchange_row(call, *exchange, figures);
  json["incoming"] = Json::array();
  json["outgoing"] = Json::array();
  return object_response(call.request(), std::move(json));
}

Response put_exchange(Call& call) {
  Body body(call.request());
  ExchangeRecord wanted;
  wanted.vhost = call.part(0);
  wanted.name = clean_name(exchange_name(call.part(1)));
  wanted.type = body.text("type", "direct");
  wanted.durable = body.boolean("durable", false);
  wanted.auto_delete = body.boolean("auto_delete", false);
  wanted.internal = body.boolean("internal", false);
  wanted.arguments = body.arguments("arguments");
  if (!body.ok()) return body.fault();
  const auto refused = refusal_of(
      call, wanted.vhost, [&](const Declarer& who) { return refuse_exchange(who, wanted); });
  if (refused) return *refused;
  const auto result = call.propose(DeclareExchange{wanted});
  if (result.outcome == Outcome::kNoVhost) return not_found();
  if (result.outcome == Outcome::kDone) return created();
  if (result.exchange == nullptr) {
    return failure(503, "service_unavailable", "there is no node to have what the exchange delays");
  }
  if (const auto error = refuse_other_exchange(*result.exchange, wanted)) {
    return amqp_failure(*error);
  }
  return no_content();
}

Response delete_exchange(Call& call) {
  const ExchangePtr exchange = find(call);
  if (exchange == nullptr) return not_found();
  const auto refused = refusal_of(call, exchange->vhost, [&](const Declarer& who) {
    return refuse_exchange_delete(who, exchange->name);
  });
  if (refused) return *refused;
  const auto result = call.propose(
      DeleteExchange{exchange->vhost, exchange->name, call.request().flag("if-unused")});
  if (result.outcome == Outcome::kInUse) {
    return amqp_failure(amqp::exchange_in_use(exchange->vhost, exchange->name));
  }
  return no_content();
}

}  // namespace

void add_exchange_routes(Router& router) {
  router.add_listing({"GET", "/api/exchanges", Access::kManagement, list_exchanges,
                      rabbit_route("Lists exchanges")});
  router.add_listing({"GET", "/api/exchanges/{vhost}", Access::kVhostVisible, exchanges_of_vhost,
                      rabbit_route("Lists the exchanges of a virtual host")});
  router.add({"GET", "/api/exchanges/{vhost}/{exchange}", Access::kVhostVisible, get_exchange,
              rabbit_route("Shows an exchange")});
  router.add({"PUT", "/api/exchanges/{vhost}/{exchange}", Access::kVhost, put_exchange,
              rabbit_route("Declares an exchange")});
  router.add({"DELETE", "/api/exchanges/{vhost}/{exchange}", Access::kVhost, delete_exchange,
              rabbit_route("Deletes an exchange")});
}

}  // namespace ringtail::broker::http
