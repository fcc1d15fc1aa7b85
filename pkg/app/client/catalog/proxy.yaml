# The proxy for x-corebox.https. 'appctl https' changes it, and noded gives it its routes.
x-corebox: {settle: 2s}
services:
  caddy:
    image: %q
    entrypoint: [caddy, run, --resume, --config, /etc/start.json]
    user: "0:0"
    environment: {XDG_DATA_HOME: /data, XDG_CONFIG_HOME: %q, GODEBUG: netdns=go}
    restart: always
    network_mode: host # so that it sees the addresses of IPv6 clients too
    ports: ["80:80", "443:443"] # for the plan and the firewall
    labels: {io.corebox.service.port: "80", io.corebox.service.check: tcp, io.corebox.service.drain: 0s}
    read_only: true
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    security_opt: [no-new-privileges]
    tmpfs: [/config]
    volumes: ["certificates:/data", %q]
    configs: [{source: start, target: /etc/start.json}, {source: roots, target: %q}]
    secrets: [acme]
    x-corebox: {volumes: per-node, auto-update: "17 3 * * *"}
volumes: {certificates: {}}
configs: {start: {file: start.json}, roots: {file: roots.pem}}
secrets: {acme: {file: acme.json}}
