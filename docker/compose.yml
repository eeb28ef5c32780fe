# Three hosts and a 2+1 XOR pool: any one host may be lost, for reads and for writes.
#
# Needs the image (docker build -t kofn -f docker/Dockerfile .) and, in the environment, the three variables below;
# docs/docker.md makes them. For docker-compose 1.27 and newer and for docker compose.
x-environment: &environment
  KOFN_CLUSTER_SECRET: ${KOFN_CLUSTER_SECRET:?set KOFN_CLUSTER_SECRET to what the hosts know each other by (at least 16 characters)}
  KOFN_ROOT_ACCESS_KEY: ${KOFN_ROOT_ACCESS_KEY:?set KOFN_ROOT_ACCESS_KEY to the user name of S3 requests (at least 3 characters)}
  KOFN_ROOT_SECRET_KEY: ${KOFN_ROOT_SECRET_KEY:?set KOFN_ROOT_SECRET_KEY to the password of S3 requests (at least 8 characters)}
  # curl -u without TLS: every port below is published on this machine's loopback only.
  KOFN_SERVER_ALLOW_PLAIN_BASIC: "true"

x-host: &host
  image: kofn
  command: [server, --config, /etc/kofn/three.yml]
  restart: unless-stopped
  stop_grace_period: 40s # server.shutdown_grace is 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  n1:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n1}
    ports: ["127.0.0.1:9000:9000"]
    volumes: ["n1-d1:/data/d1", "n1-state:/var/lib/kofn"]

  n2:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n2}
    ports: ["127.0.0.1:9010:9000"]
    volumes: ["n2-d1:/data/d1", "n2-state:/var/lib/kofn"]

  n3:
    <<: *host
    environment: {<<: *environment, KOFN_SERVER_HOST: n3}
    ports: ["127.0.0.1:9020:9000"]
    volumes: ["n3-d1:/data/d1", "n3-state:/var/lib/kofn"]

# A drive, and apart from it what its host remembers of it.
volumes:
  n1-d1:
  n1-state:
  n2-d1:
  n2-state:
  n3-d1:
  n3-state:
