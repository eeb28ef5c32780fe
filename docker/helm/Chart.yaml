apiVersion: v2
name: kofn
description: An erasure-coded S3 store
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">=1.25.0-0"
