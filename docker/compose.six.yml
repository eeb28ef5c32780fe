# Six hosts and a 4+2 pool: any two hosts may be lost for reads, any one for writes.
#
# docs/deploy/docker.md makes the image, and a file .env with the secrets below. docker/roll.sh brings a change
# of that file to the hosts, which `restart` does not. For docker-compose 1.27 and newer and for docker compose.
x-environment: &environment
  KOFN_CLUSTER_SECRET: ${KOFN_CLUSTER_SECRET:?set KOFN_CLUSTER_SECRET to what the hosts know each other by (at least 16 characters)}
  KOFN_ROOT_ACCESS_KEY: ${KOFN_ROOT_ACCESS_KEY:?set KOFN_ROOT_ACCESS_KEY to the user name of S3 requests (at least 3 characters)}
  KOFN_ROOT_SECRET_KEY: ${KOFN_ROOT_SECRET_KEY:?set KOFN_ROOT_SECRET_KEY to the password of S3 requests (at least 8 characters)}
  KOFN_CLUSTER_SECOND_SECRET: # It is passed on only if it is set.
  KOFN_ROLLBACK_TO: # The same; see docs/run/upgrade.md.
  # curl -u and the console work without TLS, because every port below is published on this machine's loopback only.
  KOFN_SERVER_ALLOW_PLAIN_BASIC: "true"
  container: compose # The status then advises commands for these services.

x-host: &host
  image: ${KOFN_IMAGE:-kofn}
  user: "${KOFN_UID:-10001}"
  group_add: ["0"] # New volumes are open to this group.
  command: [server, --config, "/etc/kofn/${KOFN_LAYOUT:-six}.yml"]
  restart: unless-stopped
  stop_grace_period: 40s # server.shutdown_grace is 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: "${KOFN_LOG_SIZE:-10m}", max-file: "3"}

services:
  n1:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n1}
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:9003:9003"]
    volumes: ["n1-d1:/data/d1", "n1-state:/var/lib/kofn"]

  n2:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n2}
    ports: ["127.0.0.1:9010:9000", "127.0.0.1:9013:9003"]
    volumes: ["n2-d1:/data/d1", "n2-state:/var/lib/kofn"]

  n3:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n3}
    ports: ["127.0.0.1:9020:9000", "127.0.0.1:9023:9003"]
    volumes: ["n3-d1:/data/d1", "n3-state:/var/lib/kofn"]

  n4:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n4}
    ports: ["127.0.0.1:9030:9000", "127.0.0.1:9033:9003"]
    volumes: ["n4-d1:/data/d1", "n4-state:/var/lib/kofn"]

  n5:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n5}
    ports: ["127.0.0.1:9040:9000", "127.0.0.1:9043:9003"]
    volumes: ["n5-d1:/data/d1", "n5-state:/var/lib/kofn"]

  n6:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n6}
    ports: ["127.0.0.1:9050:9000", "127.0.0.1:9053:9003"]
    volumes: ["n6-d1:/data/d1", "n6-state:/var/lib/kofn"]

# A drive, and apart from it what its host remembers of it.
volumes:
  n1-d1:
  n1-state:
  n2-d1:
  n2-state:
  n3-d1:
  n3-state:
  n4-d1:
  n4-state:
  n5-d1:
  n5-state:
  n6-d1:
  n6-state:
