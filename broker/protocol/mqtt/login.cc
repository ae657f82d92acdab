#include "broker/protocol/mqtt/login.h"

#include <fmt/format.h>

#include "broker/auth/auth.h"
#include "broker/message/json_table.h"
#include "broker/session/connection/connection_info.h"

namespace ringtail::broker {

namespace {

// From a global parameter: a JSON object, or a list of pairs as RabbitMQ exports it.
std::optional<std::string> mapped_vhost(const cluster::metadata::View& view,
                                        std::string_view parameter, const std::string& key) {
  std::optional<std::string> vhost;
  view.for_each_parameter([&](const auto& record) {
    if (!record->component.empty() || record->name != parameter) return;
    const runtime::Result<Json> map = parse_json(record->value);
    if (!map.ok() || !map.value().is_structured()) return;
    for (const auto& [name, value] : map.value().items()) {
      const bool is_pair = value.is_array() && value.size() == 2 && value[0] == key;
      const Json& found = is_pair ? value[1] : value;
      if ((is_pair || name == key) && found.is_string()) vhost = found.template get<std::string>();
    }
  });
  return vhost;
}

// None: the certificate does not have it.
std::optional<std::string> certified_client_id(const runtime::MqttConfig& config,
                                               const runtime::TlsInfo& tls) {
  if (config.cert_client_id_from == "distinguished_name") return tls.peer_subject;
  const auto names = tls.peer_alternative_names.find(config.cert_san_type);
  if (names == tls.peer_alternative_names.end() || config.cert_san_index >= names->second.size())
    return std::nullopt;
  return names->second[config.cert_san_index];
}

void read_credentials(const runtime::Config& config, const mqtt::Connect& packet,
                      const runtime::TlsInfo* certificate, MqttLogin& login) {
  const auto refuse = [&login](std::string reason) {
    login.refusal = mqtt::Reason::kBadUserNameOrPassword;
    login.reason = std::move(reason);
  };
  LoginRequest& request = login.request;
  request.user = packet.user.value_or("");
  if (packet.user || packet.password) {
    if (!packet.user || !packet.password)
      return refuse("CONNECT has only one of user name and password");
    request.password = *packet.password;
  } else if (config.mqtt.cert_login && certificate != nullptr) {
    login.mechanism = "EXTERNAL";
    runtime::Result<LoginRequest> named = login_by_certificate(config, *certificate);
    if (!named.ok()) return refuse(named.status().text());
    request = std::move(named).value();
  } else {
    const bool own = !config.mqtt.default_user.empty();
    login.mechanism = "ANONYMOUS";
    request.user = own ? config.mqtt.default_user : config.anonymous_user;
    request.password = own ? config.mqtt.default_pass : config.anonymous_pass;
    if (!config.mqtt.allow_anonymous || request.user.empty())
      refuse("CONNECT has no credentials, and anonymous logins are off");
  }
}

}  // namespace

MqttLogin read_mqtt_login(const SessionServices& services, const mqtt::Connect& packet,
                          const runtime::Stream& stream) {
  const runtime::MqttConfig& config = services.config.mqtt;
  const runtime::TlsInfo* const certificate =
      stream.tls() != nullptr && stream.tls()->has_peer_certificate ? stream.tls() : nullptr;
  MqttLogin login;
  read_credentials(services.config, packet, certificate, login);
  if (certificate != nullptr && !config.cert_client_id_from.empty() &&
      certified_client_id(config, *certificate) != packet.client_id) {
    login.refusal = mqtt::Reason::kClientIdentifierNotValid;
    login.reason = fmt::format("client id '{}' is not the one in the client's certificate",
                               for_log(packet.client_id));
  }
  LoginRequest& request = login.request;
  const std::size_t colon = packet.user && !config.ignore_colons_in_username
                                ? request.user.rfind(':')
                                : std::string::npos;
  std::optional<std::string> vhost;
  if (colon != std::string::npos) {
    vhost = request.user.substr(0, colon);
    request.user.erase(0, colon + 1);
  }
  if (!vhost && !request.password && certificate != nullptr) {
    vhost = mapped_vhost(services.view, "mqtt_default_vhosts", certificate->peer_subject);
  }
  if (!vhost) {
    vhost = mapped_vhost(services.view, "mqtt_port_to_vhost_mapping",
                         std::to_string(split_host_port(stream.local_name()).port));
  }
  request.vhost = vhost.value_or(config.vhost);
  return login;
}

}  // namespace ringtail::broker
