// RabbitMQ's HTTP-like requests to the node /management: queues, exchanges, bindings and tokens.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/protocol/amqp10/client.h"

namespace ringtail::broker {

// One request. Its owner passes the errors of the session to refuse().
class ManagementRequest {
 public:
  // `body` is one encoded value.
  using Respond = std::function<void(int status, std::string_view body)>;

  ManagementRequest(Amqp10Client& client, Session& session, std::string_view method,
                    std::string_view target, const amqp10::Value& body, Respond respond);

  // Call this again if the session must ask for a permission first.
  void run();
  void refuse(const amqp::AmqpError& error) const;

 private:
  using Binding = cluster::metadata::BindingRecord;

  void refuse(int status, std::string_view reason) const;
  bool read_fields(std::initializer_list<std::string_view> allowed, amqp::FieldTable& fields) const;
  void on_queue(const std::string& name);
  void respond_with_queue(int status, const QueueStatus& queue) const;
  void on_exchange(const std::string& name);
  void bind();
  void unbind(std::string_view location);
  void list_bindings();
  std::vector<Binding> bindings_like(const std::map<std::string, std::string>& parameters,
                                     Binding& wanted) const;
  void replace_token();

  Amqp10Client& client_;
  Session& session_;
  const std::string method_;
  const std::string target_;
  const std::string body_;  // encoded, without the section's descriptor
  const Respond respond_;
};

}  // namespace ringtail::broker
