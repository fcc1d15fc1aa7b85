# Writes caddy.tar and site.tar, the files of two images, and acme.pem, a certificate with its key for the ACME server.
# Arguments: the directory for them, and that server's address.
set -eu
cd "$(dirname "$0")"
caddy=$(sh ../../../../scripts/e2e/application/testdata/conda.sh caddy=2.11.2)/bin/caddy
mkdir -p "$1/caddy/bin" "$1/site/bin"
ln -s "$caddy" "$1/caddy/bin"
sh ../../../../scripts/e2e/application/testdata/image.sh "$1/caddy.tar" "$1/caddy" "$caddy" /usr/bin/true
go build -ldflags=-s -o "$1/site/bin/site" ./site
sh ../../../../scripts/e2e/application/testdata/image.sh "$1/site.tar" "$1/site" /usr/bin/true
cd "$1"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout acme.key -out acme.crt -subj /CN=acme -addext "subjectAltName=IP:$2,IP:127.0.0.1,DNS:*.own.test"
cat acme.crt acme.key >acme.pem
