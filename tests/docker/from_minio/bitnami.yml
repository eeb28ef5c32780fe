# A file for Bitnami's image: no command, its volume and user, and buckets by a variable.
services:
  minio:
    image: kofn:minio
    user: "1001"
    environment:
      MINIO_ROOT_USER: admin
      MINIO_ROOT_PASSWORD: password
      MINIO_DEFAULT_BUCKETS: artifacts,site:public
      MINIO_API_PORT_NUMBER: 9010
      MINIO_CONSOLE_PORT_NUMBER: 9011
    volumes: [data:/bitnami/minio/data]
    healthcheck: {test: "curl -fsI http://127.0.0.1:9010/minio/health/ready", interval: 1s, retries: 60}
  init:
    image: kofn-test-mc
    depends_on: {minio: {condition: service_healthy}}
    environment:
      MC_HOST_store: http://admin:password@minio:9010
      MC_HOST_anyone: http://minio:9010
    entrypoint: [/bin/sh, -exc]
    command:
      - |
        mc cp /etc/passwd store/artifacts/
        mc anonymous get store/site | grep '`public`'
        mc cp /etc/passwd anyone/site/
        if mc cat anyone/artifacts/passwd; then exit 1; fi
volumes: {data: {}}
