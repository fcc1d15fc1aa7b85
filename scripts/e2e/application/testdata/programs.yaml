x-corebox: {settle: 1s, timeout: 10m}
x-first: &first {placement: {constraints: [node.hostname == node1]}}
x-data: &data {placement: {constraints: ["node.hostname == ${DATA_NODE}"]}}
x-app: &app
  image: registry.test/app:1
  environment: {VERSION: "${VERSION}", PGPASSWORD: of-postgres}
services:
  db:
    image: postgres:15
    restart: unless-stopped
    environment: {POSTGRES_PASSWORD: of-postgres}
    volumes: [db:/var/lib/postgresql/data]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 5s, start_period: 5m, start_interval: 1s}
    x-corebox: {private-ports: [5432]}
    deploy: *data
  redis:
    image: redis:latest
    restart: unless-stopped
    command: [redis-server, --dir, /data, --save, "1 1", --protected-mode, "no"]
    volumes: [redis:/data]
    healthcheck: {test: redis-cli incr checks && redis-cli save, interval: 5s, start_period: 5m, start_interval: 1s}
    x-corebox: {private-ports: [6379]}
    deploy: *data
  migrate:
    <<: *app
    command: [app, migrate]
    depends_on: {db: {condition: service_healthy}}
    deploy: *first
  web:
    <<: *app
    restart: unless-stopped
    command: [sh, -c, "${WEB}"]
    depends_on: {migrate: {condition: service_completed_successfully}, redis: {condition: service_healthy}}
    healthcheck: {test: [CMD, wget, -qO-, "127.0.0.1:8080"], interval: 1s, retries: 10}
    labels:
      traefik.enable: "true"
      traefik.http.routers.web.rule: PathPrefix(`/`)
      traefik.http.services.web.loadbalancer.server.port: "8080"
    deploy: {<<: *first, update_config: {order: start-first}}
  nginx:
    image: nginx:1
    restart: unless-stopped
    command: [nginx, -e, stderr, -p, /tmp, -c, /nginx.conf]
    configs: [nginx.conf]
    ports: ["81:80"]
    depends_on: [web]
    deploy: *first
  traefik:
    image: traefik:3
    restart: unless-stopped
    command: [traefik, --providers.docker.exposedbydefault=false, --global.checknewversion=false, "--entrypoints.web.address=:80"]
    volumes: [/run/docker.sock:/var/run/docker.sock:ro]
    ports: ["82:80"]
    deploy: *first
volumes: {db: , redis: }
configs:
  nginx.conf:
    content: |
      daemon off; user root; pid /tmp/pid;
      events {}
      http {
        access_log off;
        client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp; uwsgi_temp_path /tmp; scgi_temp_path /tmp;
        upstream app { server web:8080; keepalive 4; }
        server { listen 80; location / { proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; } }
      }
