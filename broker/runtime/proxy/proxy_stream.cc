#include "broker/runtime/proxy/proxy_stream.h"

namespace ringtail::runtime {

void ProxyStream::start(StreamEvents& events) {
  events_ = &events;
  inner_->start(*this);
}

std::string ProxyStream::peer_name() const {
  return header_.source.empty() ? inner_->peer_name() : header_.source;
}

std::string ProxyStream::local_name() const {
  return header_.destination.empty() ? inner_->local_name() : header_.destination;
}

bool ProxyStream::peer_is_loopback() const {
  return header_.source_is_loopback && inner_->peer_is_loopback();
}

void ProxyStream::on_read(std::span<std::uint8_t> data) noexcept {
  if (header_.size == 0) {
    if (!failure_.ok()) return;
    const std::size_t before = received_.size();
    received_ += as_text(data).substr(0, kProxyHeaderMax);
    Result<ProxyHeader> parsed = parse_proxy_header(received_);
    if (!parsed.ok()) {
      failure_ = parsed.status();
      return inner_->close();
    }
    if (parsed.value().size == 0) return;
    header_ = std::move(parsed).value();
    std::string().swap(received_);
    data = data.subspan(header_.size - before);
  }
  if (!data.empty()) events_->on_read(data);
}

// The owner may destroy this stream, and `failure_` with it.
void ProxyStream::on_closed(const Status& status) noexcept {
  const Status reason = failure_.ok() ? status : failure_;
  events_->on_closed(reason);
}

}  // namespace ringtail::runtime
