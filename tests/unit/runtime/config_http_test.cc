#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "broker/runtime/config/config.h"

namespace config_http_test {

using namespace ringtail::runtime;

namespace {

using Texts = std::vector<std::string>;

Config config_of(const std::string& text) {
  Config config;
  const Status status = apply_config_text(config, text, "test.conf");
  CHECK_MESSAGE(status.ok(), status.text());
  return config;
}

std::string error_of(const std::string& text) {
  Config config;
  return apply_config_text(config, text, "test.conf").text();
}

TEST_CASE("the ports of HTTP and of the metrics") {
  CHECK(config_of("").management_port == 15672);
  for (const std::string key :
       {"management_port", "management.tcp.port", "management.listener.port"}) {
    CHECK(config_of(key + " = 8080").management_port == 8080);
    CHECK_FALSE(config_of(key + " = none").management_enabled);
    CHECK(error_of(key + " = 65536").find("'65536' is not a port") != std::string::npos);
  }
  CHECK(config_of("").http.metrics_port == 15692);
  for (const std::string key : {"metrics_port", "prometheus.tcp.port"}) {
    CHECK(config_of(key + " = 0").http.metrics_port == 0);
    CHECK_FALSE(config_of(key + " = none").http.metrics_enabled);
  }
  for (const std::string key : {"management.tcp.ip", "prometheus.tcp.ip"}) {
    CHECK(config_of(key + " = 0.0.0.0").warnings.empty());
    CHECK(error_of(key + " = host").find("numeric address") != std::string::npos);
  }
}

TEST_CASE("TLS of the management interface needs its files") {
  const std::string port = "management.ssl.port = 15671\n";
  const std::string cert = "management.ssl.certfile = /c.pem\n";
  const std::string key = "management.ssl.keyfile = /k.pem\n";
  const Config config = config_of(port + cert + key + "management.ssl.password = secret\n");
  CHECK(config.http.tls_port == 15671);
  CHECK(config.http.tls.cert_file == "/c.pem");
  CHECK(config.http.tls.key_password == "secret");
  CHECK(config.tls.cert_file.empty());
  CHECK(error_of(port + key).find("needs a certificate") != std::string::npos);
  CHECK(error_of(port + cert).find("needs its key") != std::string::npos);
  CHECK(error_of(port + cert + key + "management.ssl.verify = verify_peer\n")
            .find("management.ssl.cacertfile") != std::string::npos);
  CHECK(error_of("prometheus.ssl.port = 15691\n" + cert + key).find("prometheus.ssl.certfile") !=
        std::string::npos);
  CHECK(error_of("management.listener.ssl = true").find("management.listener.ssl_opts.certfile") !=
        std::string::npos);
}

TEST_CASE("pages elsewhere, and the beginning of paths") {
  const Config config = config_of(
      "management.cors.allow_origins.1 = https://one.example\n"
      "management.cors.allow_origins.2 = *\nmanagement.cors.max_age = 60\n"
      "management.path_prefix = /broker/\nprometheus.return_per_object_metrics = true\n");
  CHECK(config.http.cors_origins == Texts{"https://one.example", "*"});
  CHECK(config.http.cors_max_age_s == 60);
  CHECK(config.http.path_prefix == "/broker");
  CHECK(config.http.metrics_per_object);
  CHECK(error_of("management.path_prefix = broker").find("beginning of a path") !=
        std::string::npos);
}

}  // namespace

}  // namespace config_http_test
