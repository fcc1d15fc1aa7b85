services:
  db:
    image: redis:8
    command: redis-server --protected-mode no # as in the official image
    volumes: [data:/data]
  client:
    image: redis:8
    init: true
    command: sh /writer.sh
    volumes: [./writer.sh:/writer.sh:ro]
    environment:
      STORE: test "$$(redis-cli -h db set $$0 1)" = OK
      LIST: redis-cli -h db keys '*'
volumes:
  data:
