# A file for tests: no password, data in memory, a webhook, and a container that tries until the store is there.
services:
  minio:
    image: kofn:minio
    command: [server, /data]
    environment:
      MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY: "on"
      MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY: http://receiver:8080/events
      MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_PRIMARY: token
    tmpfs: ["/data:size=256m"]
  receiver:
    image: kofn-test-mc
    init: true
    entrypoint: [perl, -MIO::Socket::INET, -e]
    command:
      - |
        $$| = 1;
        my $$port = IO::Socket::INET->new(LocalPort => 8080, Listen => 8);
        while (my $$post = $$port->accept) {
          my $$head = do { local $$/ = "\r\n\r\n"; <$$post> };
          read $$post, my $$body, ($$head =~ /content-length: (\d+)/i)[0];
          print "$$head$$body\n";
          print $$post "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n";
        }
  init:
    image: kofn-test-mc
    depends_on: [minio, receiver]
    entrypoint: [/bin/sh, -exc]
    command:
      - |
        until mc alias set store http://minio:9000 minioadmin minioadmin; do sleep 1; done
        mc ready store
        mc mb store/inbox
        mc event add store/inbox arn:minio:sqs::PRIMARY:webhook
        mc event add --ignore-existing store/inbox arn:minio:sqs::PRIMARY:webhook
        mc cp --attr sender=anna /etc/passwd store/inbox/new/
