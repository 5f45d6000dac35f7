image:
  repository: lockstep-server
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# 3 or 5. An upgrade adds or removes the members, and deletes the volumes of those it removes.
replicas: 3

# If false, the first install forms no cluster, and the members wait for a restore.
bootstrap: true

# Further flags of `lockstep serve`, such as `max-feature-level: 5`.
settings: {}

tls:
  # Each name gets a client certificate, in the Secret lockstep-client-NAME.
  clients: []
  # Further names or addresses by which clients reach the members, such as a load balancer.
  hosts: []
  clusterDomain: cluster.local

# Kubernetes allows no change of these after the install.
storage:
  size: 10Gi
  # Defaults to the cluster's default class.
  className: ""

# A member sizes its heap from the memory limit. Data can take about a third of it.
resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

# `required` gives each member its own node. Use `preferred` to try the chart on fewer nodes.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
# An existing account for the members, such as one that may write to the backup's bucket.
serviceAccountName: ""

backup:
  # s3://BUCKET/PREFIX, or /mnt/backup together with existingClaim.
  to: ""
  # Public keys from `lockstep backup keygen`.
  encryptTo: []
  # A Secret with variables such as AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  existingSecret: ""
  # A ReadWriteMany claim to mount at /mnt/backup.
  existingClaim: ""

# Both need the Prometheus Operator. Give them the labels that your Prometheus selects.
serviceMonitor:
  enabled: false
  labels: {}
alerts:
  enabled: false
  labels: {}
