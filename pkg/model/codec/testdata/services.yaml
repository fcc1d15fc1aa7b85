x-corebox: {settle: 0s, backup-before-deploy: false}
services:
  app:
    image: 127.0.0.1:45991/app:1
    command: [serve, "<a> & é", "$$HOME"]
    environment: {PASSWORD: "${PASSWORD}", WORD: "${WORD}"}
    ports: ["8080:80"]
    volumes: ["./app.conf:/etc/app.conf:ro"]
    secrets: [token]
    deploy: {replicas: 1, resources: {limits: {cpus: "0.5"}}}
    x-corebox:
      auto-update: daily
      https: ["shop.example.com:80", "shop.example.com/api:81"]
      https-auth: {user: team, password: "${PASSWORD}"}
      https-check: /healthz
      https-trusted-proxies: [192.0.2.0/24]
      metadata: true
  db:
    image: 127.0.0.1:45991/app:1
    volumes: ["data:/data", "./owned:/owned:ro"]
    x-corebox:
      backup:
        repository: /srv/backups
        password: "${PASSWORD}"
        schedule: daily
        keep: {daily: 7}
        dump: [dump]
        restore: [load]
        image: 127.0.0.1:45991/app:1
        timezone: Europe/Berlin
        timeout: 1h
        trial: 7d
  worker:
    image: 127.0.0.1:45991/app:1
    depends_on:
      app: {condition: service_started, restart: true}
      db: {condition: service_started, restart: true}
    x-corebox: {standby: true, ttl: 10s, confined: true}
  job:
    image: 127.0.0.1:45991/app:1
    volumes: ["reports:/reports", "cache:/cache"]
    x-corebox: {schedule: "0 3 * * *", timezone: UTC, timeout: 10m, backup: {exclude: [/cache], live: true}}
volumes: {data: {}, reports: {}, cache: {}}
secrets: {token: {environment: PASSWORD}}
