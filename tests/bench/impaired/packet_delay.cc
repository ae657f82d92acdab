// A network switch that delays packets, for kernels without netem.
//
// `packet_delay COUNT` creates the TUN devices port1 to portCOUNT. An IPv4 packet leaves through
// the port whose number is the last byte of its destination address. Each line "PORT MICROSECONDS"
// on stdin sets the one-way delay of a port's cable; a packet passes two cables. The program prints
// a line when the devices exist and after each command, and exits at the end of stdin.
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <optional>
#include <vector>

namespace packet_delay {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kPortsMax = 254;
constexpr ssize_t kIpv4HeaderSize = 20;  // it ends with the destination address

struct Packet {
  Clock::time_point due;
  std::vector<unsigned char> bytes;
};

struct Port {
  int device = -1;
  std::chrono::microseconds delay{0};
  // By destination. Packets between two ports keep their order when a delay changes.
  std::vector<std::deque<Packet>> in_flight;
};

class Switch {
 public:
  bool open_ports(std::size_t count) {
    ports_.resize(count);
    for (std::size_t i = 0; i < count; ++i) {
      ifreq settings{};
      settings.ifr_flags = IFF_TUN | IFF_NO_PI;
      std::snprintf(settings.ifr_name, IFNAMSIZ, "port%hhu", static_cast<unsigned char>(i + 1));
      const int device = ::open("/dev/net/tun", O_RDWR | O_NONBLOCK);
      if (device < 0 || ::ioctl(device, TUNSETIFF, &settings) != 0) return false;
      ports_[i].device = device;
      ports_[i].in_flight.resize(count);
    }
    return true;
  }

  // Returns the exit code.
  int run() {
    std::vector<pollfd> inputs;
    inputs.reserve(ports_.size() + 1);
    for (const Port& port : ports_) inputs.push_back({port.device, POLLIN, 0});
    inputs.push_back({STDIN_FILENO, POLLIN, 0});
    while (true) {
      const std::optional<timespec> timeout = deliver_due();
      if (::ppoll(inputs.data(), inputs.size(), timeout ? &*timeout : nullptr, nullptr) < 0) {
        std::perror("packet_delay: ppoll");
        return 1;
      }
      for (std::size_t i = 0; i < ports_.size(); ++i) {
        if (inputs[i].revents != 0) receive(ports_[i]);
      }
      if (inputs.back().revents != 0 && !read_command()) return std::cin.eof() ? 0 : 1;
    }
  }

 private:
  bool read_command() {
    std::size_t number = 0;
    long microseconds = 0;
    std::cin >> number >> microseconds;
    if (std::cin.eof()) return false;
    if (!std::cin || number < 1 || number > ports_.size() || microseconds < 0) {
      std::cerr << "packet_delay: a command must be PORT MICROSECONDS\n";
      return false;
    }
    ports_[number - 1].delay = std::chrono::microseconds(microseconds);
    std::cout << "ok\n" << std::flush;
    return true;
  }

  void receive(Port& source) {
    while (true) {
      const ssize_t size = ::read(source.device, buffer_.data(), buffer_.size());
      if (size <= 0) return;
      if (size < kIpv4HeaderSize || buffer_[0] >> 4 != 4) continue;
      const std::size_t number = buffer_[kIpv4HeaderSize - 1];
      if (number < 1 || number > ports_.size()) continue;
      source.in_flight[number - 1].push_back(
          {Clock::now() + source.delay + ports_[number - 1].delay,
           {buffer_.begin(), buffer_.begin() + size}});
    }
  }

  // Returns the time until the next packet is due, if there is one.
  std::optional<timespec> deliver_due() {
    auto next = Clock::time_point::max();
    for (Port& source : ports_) {
      for (std::size_t i = 0; i < ports_.size(); ++i) {
        std::deque<Packet>& packets = source.in_flight[i];
        while (!packets.empty() && packets.front().due <= Clock::now()) {
          // A device that is down loses the packet, as a real one does.
          const std::vector<unsigned char>& bytes = packets.front().bytes;
          [[maybe_unused]] const auto sent = ::write(ports_[i].device, bytes.data(), bytes.size());
          packets.pop_front();
        }
        if (!packets.empty()) next = std::min(next, packets.front().due);
      }
    }
    if (next == Clock::time_point::max()) return std::nullopt;
    const std::chrono::nanoseconds left = std::max(next - Clock::now(), Clock::duration::zero());
    return timespec{left.count() / std::nano::den, left.count() % std::nano::den};
  }

  std::vector<Port> ports_;
  std::array<unsigned char, 65536> buffer_{};
};

}  // namespace packet_delay

int main(int argc, char** argv) {
  const std::size_t count = argc == 2 ? std::strtoul(argv[1], nullptr, 10) : 0;
  if (count < 1 || count > packet_delay::kPortsMax) {
    std::cerr << "usage: packet_delay COUNT, from 1 to " << packet_delay::kPortsMax << "\n";
    return 2;
  }
  ::prctl(PR_SET_TIMERSLACK, 1);  // the default adds up to 50 microseconds to each packet
  packet_delay::Switch network;
  if (!network.open_ports(count)) {
    std::perror("packet_delay: cannot create a TUN device");
    return 1;
  }
  std::cout << "ok\n" << std::flush;
  return network.run();
}
