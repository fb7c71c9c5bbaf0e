# shellcheck shell=sh
# OpenSSL 3's x509 loads the host's trusted authorities even to print a date, which takes most of its time.

SSL_CERT_FILE=/dev/null; export SSL_CERT_FILE
