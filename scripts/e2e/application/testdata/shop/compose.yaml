x-app: &app
  image: registry.test/shop:${TAG}
  environment:
    PGPASSWORD: ${DB_PASSWORD}

x-on-web: &on-web
  placement:
    constraints: [node.labels.role == web]

services:
  db:
    image: postgres:15
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    ports: ["5432:5432"]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1]
      interval: 2s
      start_period: 2m
    restart: unless-stopped
    deploy:
      placement:
        constraints: [node.labels.role == db]

  migrate:
    <<: *app
    command: [app, migrate]
    depends_on:
      db: {condition: service_healthy}

  web:
    <<: *app
    command: [app, serve]
    ports: ["8080:8080"]
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1:8080/"]
      interval: 2s
    depends_on:
      migrate: {condition: service_completed_successfully}
    restart: unless-stopped
    deploy: *on-web

  worker:
    <<: *app
    command: [app, work]
    depends_on:
      migrate: {condition: service_completed_successfully}
    restart: unless-stopped
    deploy: *on-web
    x-corebox: {standby: true}

  front:
    image: caddy:2
    ports: ["80:80", "443:443"]
    volumes:
      - ./caddy:/etc/caddy:ro
      - certificates:/data
    depends_on: [web]
    restart: unless-stopped
    deploy: *on-web
    x-corebox: {standby: true, address: 10.77.0.100, volumes: per-node}

volumes:
  data:
  certificates:
