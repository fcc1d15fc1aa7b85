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
volumes:
  data:
