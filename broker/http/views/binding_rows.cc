#include "broker/http/views/binding_rows.h"

#include "broker/http/transport/limits.h"
#include "broker/http/views/queue_rows.h"

namespace ringtail::broker::http {

using cluster::metadata::BindingRecord;
using cluster::metadata::DestinationKind;
using cluster::metadata::View;

namespace {

// Every queue is bound to the default exchange, but for those that delay.
void add_implied(const cluster::metadata::QueueRecord& queue, Bindings& bindings) {
  if (queue.internal()) return;
  bindings.push_back({queue.vhost, "", DestinationKind::kQueue, queue.name, queue.name, ""});
}

// `portion` visits from `skip` on and says how many there were.
template <typename Portion>
void add_in_portions(Call& call, Bindings& bindings, Portion portion) {
  std::size_t skip = 0;
  std::size_t visited = 0;
  do {
    const bool read = call.read([&](const View& view) {
      visited =
          portion(view, skip, [&](const BindingRecord& binding) { bindings.push_back(binding); });
    });
    if (!read) return;
    skip += visited;
  } while (visited == kPortion);
}

}  // namespace

Bindings bindings_from(Call& call, const std::string& vhost, const std::string& source) {
  Bindings bindings;
  if (source.empty()) {
    for (const auto& queue : queue_records(call, vhost)) add_implied(*queue, bindings);
    return bindings;
  }
  add_in_portions(call, bindings, [&](const View& view, std::size_t skip, const auto& visit) {
    return view.visit_bindings_from(vhost, source, skip, kPortion, visit);
  });
  return bindings;
}

Bindings bindings_to(Call& call, const std::string& vhost, DestinationKind kind,
                     const std::string& destination) {
  Bindings bindings;
  if (kind == DestinationKind::kQueue) {
    call.read([&](const View& view) {
      const auto queue = view.queue(vhost, destination);
      if (queue != nullptr) add_implied(*queue, bindings);
    });
  }
  add_in_portions(call, bindings, [&](const View& view, std::size_t skip, const auto& visit) {
    return view.visit_bindings_to(vhost, kind, destination, skip, kPortion, visit);
  });
  return bindings;
}

Bindings bindings_of_vhost(Call& call, const std::string& vhost) {
  std::vector<std::string> sources;
  call.read([&](const View& view) {
    view.for_each_exchange(vhost, [&](const auto& exchange) { sources.push_back(exchange->name); });
  });
  Bindings bindings;
  for (const std::string& source : sources) {
    Bindings some = bindings_from(call, vhost, source);
    bindings.insert(bindings.end(), std::make_move_iterator(some.begin()),
                    std::make_move_iterator(some.end()));
  }
  return bindings;
}

std::string exchange_name(const std::string& part) {
  return part == "amq.default" ? std::string() : part;
}

}  // namespace ringtail::broker::http
