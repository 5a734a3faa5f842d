apiVersion: v2
name: tskeeper
description: An ensemble of tskeeper, which speaks ZooKeeper's protocol
type: application
version: 0.12.0
appVersion: 0.12.0
kubeVersion: ">=1.27.0-0"
