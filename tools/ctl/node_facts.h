// What the node says of itself and its cluster, in the shapes that RabbitMQ's tools print.
#pragma once

#include <string>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

struct NodeFacts {
  std::string name;
  Json overview;
  Json app;
  Json node;       // the object of /nodes of that name; null when it is not listed
  Json nodes;      // all
  Json memory;     // what uses it, where that was asked for; may be null
  Json watermark;  // the same: {relative} or {absolute}
  std::size_t vhosts = 0;
};

// What the node says of its app. RabbitMQ does not, and answers nothing over HTTP before it serves.
bool read_app(Context& context, Json& app, int& code);
// Whether it serves, and a sentence that says so. `code`: nobody says, and the error is printed.
bool app_runs(Context& context, std::string& text, int& code);
// Of the answer to GET app: whether it runs, and what it waits for if not.
std::string app_text(const Json& app);
// False: the error is printed.
bool read_node_facts(Context& context, NodeFacts& facts, int& code);

// For what a report can do without.
Json answer_or_null(Context& context, const std::string& path);

// A title of a report for people, and what stands below it, an item a line.
void section(Context& context, std::string_view title);
void list_or_none(Context& context, const Json& items, std::string_view mark);

// [{interface, node, port, protocol, purpose}] of the node.
Json listeners_of(const Json& overview, const std::string& node);
std::string listener_text(const Json& listener);
// [{resource, node, type}] of all nodes.
Json cluster_alarms(const Json& nodes);
std::string alarm_text(const Json& alarm);
void print_alarms(Context& context, const Json& alarms);
// `flags`: the features, null for a user who may not see them.
Json cluster_json(const NodeFacts& facts, const Json& flags);
// Of a number or its digits as text; null otherwise.
Json number_in(const Json& value);

}  // namespace ringtail::ctl
