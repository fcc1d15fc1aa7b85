services:
  db:
    image: mongo:8
    volumes: [data:/data/db]
  client:
    image: mongo:8
    init: true
    command: sh /writer.sh
    volumes: [./writer.sh:/writer.sh:ro]
    environment:
      STORE: echo $$0 | mongoimport --quiet --host db -d shop -c written --type csv --fields _id --stopOnError
      LIST: mongoexport --quiet --host db -d shop -c written --type csv --fields _id
      # A unique key that moves to a new document during a dump is in that dump twice, and its index cannot be built.
      AWKWARD: |
        mkdir -p /tmp/dump/shop; : >/tmp/dump/shop/tickets.bson
        echo '{"indexes": [{"v": 2, "key": {"seat": 1}, "name": "seat", "unique": true}]}' >/tmp/dump/shop/tickets.metadata.json
        mongorestore --quiet --host db /tmp/dump
        seq -f '{"seat": %g}' 20000 | mongoimport --quiet --host db -d shop -c tickets
      SHOW: mongoexport --quiet --host db -d shop -c tickets --query '{"seat":{"$$gt":1000}}' | wc -l
      CHURN: for mode in delete insert; do seq -f '{"seat":%g}' 100 | mongoimport --quiet --host db -d shop -c tickets --mode $$mode $$(test $$mode = insert || echo --upsertFields seat); done
volumes:
  data:
