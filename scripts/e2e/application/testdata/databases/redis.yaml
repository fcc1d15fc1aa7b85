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
      LIST: redis-cli -h db keys 'key-*'
      AWKWARD: |
        redis-cli -h db eval "for i = 1, 50000 do redis.call('hset', 'large', i, string.char(i % 256, 0, 10)) end" 0
        redis-cli -h db -n 9 xadd events 1-1 kind first
        redis-cli -h db -n 9 xgroup create events readers 0
      SHOW: redis-cli -h db hlen large; redis-cli -h db -n 9 xinfo groups events
      CHURN: redis-cli -h db bgsave >/dev/null
volumes:
  data:
