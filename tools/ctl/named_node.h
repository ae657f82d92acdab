// The node that --node names: nothing reaches another one.
#pragma once

#include <string>

#include "tools/ctl/api.h"

namespace ringtail::ctl {

// The answer of whoever is there, with the login of `like`.
runtime::Result<Reply> ask_who(Api& api, const Request& like);
// The node's name in that answer; empty when it does not say.
std::string name_in(const Reply& reply);

// Asks who answers before the first request, and refuses all (kInvalid) if it is another node.
class NamedNode final : public Api {
 public:
  // `name` may lack its "@host". `as_rabbitmq`: the tool was called by a name of RabbitMQ's, whose
  // callers say "rabbit" for a node that has the default name.
  NamedNode(Api& api, std::string name, bool as_rabbitmq = false)
      : api_(api), name_(std::move(name)), as_rabbitmq_(as_rabbitmq) {}

  runtime::Result<Reply> call(const Request& request) override;
  bool connects(const std::string& host, std::uint16_t port) override {
    return api_.connects(host, port);
  }
  bool pause() override { return api_.pause(); }
  std::string where() const override { return api_.where(); }
  bool local() const override { return api_.local(); }
  std::string passed_over() const override { return api_.passed_over(); }

 private:
  bool is_meant(std::string_view found) const;

  Api& api_;
  const std::string name_;
  const bool as_rabbitmq_;
  bool met_ = false;
};

}  // namespace ringtail::ctl
