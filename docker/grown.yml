# grown.yml: the cluster of three.yml on six hosts. It keeps its name and its pool.
# In the image as /etc/kofn/grown.yml; the environment says which host it is, and brings the secrets.
cluster: {name: three}
hosts:
  - {id: n1, address: "n1:9001", drives: [/data/d1]}
  - {id: n2, address: "n2:9001", drives: [/data/d1]}
  - {id: n3, address: "n3:9001", drives: [/data/d1]}
  - {id: n4, address: "n4:9001", drives: [/data/d1]}
  - {id: n5, address: "n5:9001", drives: [/data/d1]}
  - {id: n6, address: "n6:9001", drives: [/data/d1]}
pools:
  - {name: default, k: 2, m: 1, technique: xor}
server: {s3_listen: "0.0.0.0:9000", admin_listen: "127.0.0.1:9002", console_listen: "0.0.0.0:9003"}
