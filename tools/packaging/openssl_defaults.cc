// A library that the programs of the tarball load before main(). The bundled OpenSSL is Debian's:
// left alone, it looks for certificate authorities where only Debian keeps them, and reads an
// openssl.cnf that was written for another build and may load that build's providers.
// Variables that the user has set are kept.
#include <cstdio>
#include <cstdlib>

namespace {

constexpr const char* kAuthorityFiles[] = {
    "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, RHEL
    "/etc/ssl/ca-bundle.pem",                             // openSUSE
    "/etc/ssl/cert.pem",
};

[[gnu::constructor]] void set_openssl_defaults() {
  ::setenv("OPENSSL_CONF", "/dev/null", 0);
  for (const char* file : kAuthorityFiles) {
    std::FILE* readable = std::fopen(file, "r");
    if (readable == nullptr) continue;
    std::fclose(readable);
    ::setenv("SSL_CERT_FILE", file, 0);
    return;
  }
}

}  // namespace
