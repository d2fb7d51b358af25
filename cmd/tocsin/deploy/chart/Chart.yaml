apiVersion: v2
name: tocsin
description: A replacement for Prometheus Alertmanager that runs as a Raft cluster
version: 0.1.0
appVersion: 0.1.0
