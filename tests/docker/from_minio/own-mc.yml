# An init job with the server's image, as a user without a home and on a read-only file system.
services:
  minio:
    image: kofn:minio
    command: server /data
  init:
    image: kofn:minio
    user: "1234"
    read_only: true
    entrypoint: [/bin/sh, -exc]
    command:
      - |
        until /usr/bin/mc config host add local http://minio:9000 minioadmin minioadmin; do sleep 1; done
        mc ready local
        mc mb -p local/site
        mc cp /etc/passwd local/site
        mc anonymous set download local/site
        curl -f http://minio:9000/site/passwd | cmp - /etc/passwd
        mc admin user add local app app-secret
        mc admin policy attach local readwrite --user app
