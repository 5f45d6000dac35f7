apiVersion: v2
name: lockstep
description: Locks, leader election and configuration for etcd, ZooKeeper, Redis and Consul clients
type: application
version: 0.11.0
appVersion: 0.11.0
