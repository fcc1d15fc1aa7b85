# WordPress with each kind of data, and with an image that is built.
services:
  wordpress:
    image: wordpress:old
    restart: always
    depends_on: [db]
    ports: ["8080:80"]
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_USER: exampleuser
      WORDPRESS_DB_PASSWORD: ${PASSWORD:-examplepass}
      WORDPRESS_DB_NAME: exampledb
    volumes:
      - wordpress:/var/www/html
    x-corebox:
      https: first.test:80
  db: # whose image declares a volume
    image: mariadb:old
    restart: unless-stopped
    environment:
      MYSQL_DATABASE: exampledb
      MYSQL_USER: exampleuser
      MYSQL_PASSWORD: examplepass
      MYSQL_RANDOM_ROOT_PASSWORD: '1'
  tool:
    build: tool
    command: [sh, -c, "${TOOL:-exec sleep 9999}"]
    stop_grace_period: 3s
    volumes:
      - ./reports:/reports
      - ./state.json:/state.json
      - ./tool.conf:/etc/tool.conf:ro
volumes:
  wordpress:
