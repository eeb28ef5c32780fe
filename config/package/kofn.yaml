# The configuration of the service kofn. As it stands, it runs one host that only this machine can reach.
#
#   man kofn.yaml                             lists every field
#   kofn init --start                         replaces this file, and starts a cluster of your hosts and disks
#   kofn join TOKEN                           replaces this file, and makes this machine a host of a cluster
#   kofn config check /etc/kofn/kofn.yaml     checks this file, and says which losses the layout survives
#   systemctl enable --now kofn               starts the host, now and at every boot
#
# A pool's k and m are permanent, so choose them before the first start. To change hosts or drives or add a pool later,
# edit this file and run `kofn cluster apply /etc/kofn/kofn.yaml`.

cluster:
  name: kofn
  secret_file: /etc/kofn/secret   # All hosts of a cluster need the same secret.

hosts:
  - id: n1
    address: "127.0.0.1:9001"     # Other hosts connect to this address.
    # A drive is an empty directory that belongs to the user kofn. These three share a disk, which is fine for a trial.
    # For real data, name directories on disks of their own, below /srv, /mnt, /media or /data.
    drives:
      - /var/lib/kofn/drives/d1
      - /var/lib/kofn/drives/d2
      - /var/lib/kofn/drives/d3

pools:
  - {name: default, k: 2, m: 1}   # Each object has two data chunks and one parity chunk; any one drive may fail.

users:
  - {name: root, access_key: KOFNROOT, secret_key_file: /etc/kofn/root.key}   # `kofn user add` makes more users.

server:
  s3_listen: "127.0.0.1:9000"     # "0.0.0.0:9000" serves other machines too.
  # tls: [{cert_file: /etc/kofn/cert.pem, key_file: /etc/kofn/key.pem}]
  # access_log: /var/log/kofn/access.log
