# A file for MinIO with data in it. The test changes only the image. The network has no route out.
services:
  minio:
    image: kofn-test-minio
    command: server /data --console-address :9001
    environment:
      MINIO_ROOT_USER: minio
      MINIO_ROOT_PASSWORD: minio123
      MINIO_UPDATE: "off"
    volumes: [data:/data]
    healthcheck: {test: [CMD, mc, ready, local], interval: 1s, retries: 120}
  client:
    image: kofn-test-minio
    entrypoint: [/bin/sh, -exc]
    environment:
      MC_HOST_store: http://minio:minio123@minio:9000
      MC_HOST_app: http://app:app-secret@minio:9000
networks: {default: {internal: true}}
volumes: {data: {}}
