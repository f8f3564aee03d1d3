apiVersion: v2
name: leasehold
description: Frees the locks of ended containers at once, and gives applications, people and the guard their permissions
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: '>=1.29.0-0'
keywords: [kubernetes, lock, mutex, leader-election, lease, distributed-lock, fencing]
annotations:
  artifacthub.io/license: Apache-2.0
