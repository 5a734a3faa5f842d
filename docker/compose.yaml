# An ensemble of three on a network of its own, where the servers find each other by name:
#
#   docker compose --file docker/compose.yaml up --detach
#   docker compose --file docker/compose.yaml exec zoo1 zkCli.sh
#
# From outside they are ports 2181, 2182 and 2183 of this machine.

x-server: &server
  image: localhost/tskeeper:0.12.0
  pull_policy: never
  restart: unless-stopped
  networks: [ensemble]

x-members: &members
  server.1=zoo1:2888:3888;2181 server.2=zoo2:2888:3888;2181 server.3=zoo3:2888:3888;2181

services:
  zoo1:
    <<: *server
    # Only one service builds the image: parallel builds of one name fail.
    build:
      context: ..
      dockerfile: docker/Dockerfile
    hostname: zoo1
    ports: ["127.0.0.1:2181:2181"]
    environment:
      ZOO_MY_ID: 1
      ZOO_SERVERS: *members
    volumes: ["data1:/data", "datalog1:/datalog"]
  zoo2:
    <<: *server
    hostname: zoo2
    ports: ["127.0.0.1:2182:2181"]
    environment:
      ZOO_MY_ID: 2
      ZOO_SERVERS: *members
    volumes: ["data2:/data", "datalog2:/datalog"]
  zoo3:
    <<: *server
    hostname: zoo3
    ports: ["127.0.0.1:2183:2181"]
    environment:
      ZOO_MY_ID: 3
      ZOO_SERVERS: *members
    volumes: ["data3:/data", "datalog3:/datalog"]

networks:
  ensemble:
    driver: bridge

volumes:
  data1:
  datalog1:
  data2:
  datalog2:
  data3:
  datalog3:
