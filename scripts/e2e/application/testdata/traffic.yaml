# A site whose web server asks the replicas of api, and a database. VERSION begins with its fault, or with "good".
x-corebox: {settle: 1s, timeout: 3m}
x-server: &server
  image: registry.test/site:1
  restart: unless-stopped
  entrypoint: [$ENTRYPOINT, -ec]
  command:
    - |
      mkdir -p /www/cgi-bin && cd /www && echo $VERSION >version
      script() { printf '#!/bin/sh\necho\n%s\n' "$$2" >cgi-bin/$$1 && chmod +x cgi-bin/$$1; }
      script api 'wget -qO- api/version'
      script db 'wget -qO- db:5432/version'
      script slow 'sleep 3; cat ../version'
      sleep 1
      case $VERSION in exits-*) exit 1 ;; esac
      exec httpd -f
  healthcheck: {test: wget -qO- localhost/version | grep good-, interval: 1s, retries: 6}
  stop_grace_period: 30s
services:
  web:
    <<: *server
    ports: ["80:80"]
    labels: {io.corebox.service.drain: 0s}
    deploy: {update_config: {order: start-first}, placement: {constraints: [node.hostname == node1]}}
  api:
    <<: *server
    deploy: {replicas: 2, update_config: {order: start-first}, placement: {constraints: [node.hostname == node1]}}
  db:
    extends: {file: port.yaml, service: db}
    restart: unless-stopped
    command: sh -c 'echo database >/version; exec httpd -f -p 5432'
    deploy: {placement: {constraints: [node.hostname == $DB_NODE]}}
