policies:
  photos-rw:
    Version: "2012-10-17"
    Statement:
    - Effect: Allow
      Action: ['s3:GetObject', 's3:PutObject']
      Resource: arn:aws:s3:::photos/*
    - Sid: "1"
      Effect: Deny
      Action: s3:*
      Resource: '*'
      Condition:
        Bool:
          aws:SecureTransport: true
        NumericGreaterThan:
          s3:max-keys: 5000

groups:
  gone:
    enabled: false
  staff:
    policies: [photos-rw, readonly]

users:
  alice:
    canonical_id: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    display_name: 'Alice: Müller #1'
    email: alice@example.com
    quota:
      bytes: 1500GB
      objects: 1000000
  bob@example.com:
    canonical_id: bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
    groups: [staff]
  "no":
    canonical_id: "1111111111111111111111111111111111111111111111111111111111111111"
    enabled: false
    create_buckets: true
    policies: [photos-rw]
  root:
    quota:
      objects: 0

keys:
  "0123":
    user: "no"
    secret_key: "12345678"
    enabled: false
    expires: "2031-01-31T12:00:00Z"
    policy: photos=readwrite,vault=readonly
  alice-key:
    user: alice
    name: laptop
    description: for the nightly backup
    secret_key: alice-secret
  bob-key:
    user: bob@example.com
    secret_key: bob-secret
    policy:
      Statement:
      - Effect: Allow
        Action: s3:*
        Resource: '*'

buckets:
  logs:
    owner: alice
    pool: default
    acl: public-read
  photos:
    owner: alice
    pool: default
    location: us-east-1
    versioning: suspended
    quota:
      bytes: 500GiB
    tags:
      empty: ""
      team: 日本 & <b>
    encryption:
      algorithm: aws:kms
      key: k1
      bucket_key: true
      blocked_types: NONE
    ownership: ObjectWriter
    grants:
    - user: alice
      permission: FULL_CONTROL
    - user: bob@example.com
      permission: READ_ACP
    - group: AuthenticatedUsers
      permission: READ
    public_access_block:
      block_public_policy: true
    policy:
      Version: "2012-10-17"
      Statement:
      - Effect: Deny
        Principal:
          AWS: arn:aws:iam:::user/no
        Action: s3:DeleteObject
        Resource: arn:aws:s3:::photos/*
    lifecycle:
    - id: tmp
      prefix: 'tmp/ '
      tags:
        kind: scratch
      larger_than: 1MiB
      smaller_than: 5000001
      expire_days: 7
    - id: old
      enabled: false
      expire_delete_markers: true
      noncurrent_days: 30
      keep_noncurrent: 2
      abort_upload_days: 3
    - id: dated
      prefix: x
      expire_date: "2031-01-01T00:00:00Z"
    transition_minimum: varies_by_storage_class
    cors:
    - id: web
      origins: ['https://*.example.com']
      methods: [GET, PUT]
      headers: ['*']
      expose_headers: [ETag]
      max_age_seconds: 0
    notifications:
    - id: new
      webhook: hook
      events: ['s3:ObjectCreated:*']
      prefix: in/
      suffix: .jpg
    - id: old
      webhook: arn:minio:sqs::hook:webhook
      kind: topic
      events: ['s3:ObjectRemoved:*']
    logging:
      bucket: logs
      prefix: photos/
      partition_by: EventTime
  vault:
    owner: root
    pool: copies
    versioning: enabled
    object_lock: true
    retention:
      mode: GOVERNANCE
      years: 1
    grants: []
    public_access_block: {}
