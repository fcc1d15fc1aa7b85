x-corebox: {parallel: 3, settle: 0s, timeout: 10m}
x-recorder: &recorder
  image: registry.test/recorder:1
  restart: unless-stopped
  volumes: [/var/log/witness:/witness]
services:
  db:
    <<: *recorder
    environment: {PROGRAM: db, KIND: data, PORT: 5432}
    ports: ["5432:5432"]
    labels: {io.corebox.service.drain: 0s}
    volumes: [/var/log/witness:/witness, data:/data]
    deploy: {placement: {constraints: ["node.hostname == ${DB_NODE}"]}}
  web:
    <<: *recorder
    environment: {PROGRAM: web, KIND: plain, PORT: 8080, VERSION: "${VERSION}"}
    ports: ["8080:8080"]
    labels: {io.corebox.service.drain: 0s}
    depends_on: [db]
  worker:
    <<: *recorder
    environment: {PROGRAM: worker, KIND: standby, VERSION: "${VERSION}"}
    x-corebox: {standby: true, ttl: 20s}
volumes:
  data:
