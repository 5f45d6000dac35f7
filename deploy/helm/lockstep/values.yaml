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

# Further flags of `lockstep serve`, such as `max-feature-level: 11`.
settings: {}

# Further four-letter words that the ZooKeeper port answers, such as [stat, envi].
# It always answers those that name no node or client.
zookeeperWords: []

# Listen on 0.0.0.0 instead of [::].
ipv4Only: false

tls:
  # Each name gets a client certificate, in the Secret lockstep-client-NAME.
  clients: []
  # Further names or addresses by which clients reach the members, such as a load balancer.
  hosts: []
  clusterDomain: cluster.local
  # When a CronJob looks for certificates with under 180 days left. Defaults to daily.
  renewSchedule: ""
  # Your own Secret with the members' tls.crt, tls.key and ca.crt. The chart then issues nothing.
  # The certificate needs the usages serverAuth and clientAuth, the address 127.0.0.1, and the names
  # lockstep.NAMESPACE.svc and *.lockstep-peers.NAMESPACE.svc. For a ServiceMonitor, also supply
  # the Secret lockstep-client-prometheus, with the common name prometheus.
  # A running release can switch only to an issuer with the CAs of the Secret lockstep-ca.
  existingSecret: ""
  # With existingSecret: a Secret whose ca.crt signs the clients' certificates.
  clientCaSecret: ""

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
# For the members' pods. A constraint's labelSelector defaults to them.
topologySpreadConstraints: []
podLabels: {}
podAnnotations: {}
# An existing account for the members, such as one that may write to the backup's bucket.
serviceAccountName: ""

# For every object that the chart renders, and every pod.
commonLabels: {}

# For every pod, also the jobs'.
nodeSelector: {}
nodeAffinity: {}
tolerations: []
priorityClassName: ""
runtimeClassName: ""
# These override the fields of a `restricted` pod, and "" removes one.
# runAsUser, runAsGroup and fsGroup default to 1000, except on OpenShift.
# Change fsGroup together with runAsUser, or the members cannot read their data.
podSecurityContext: {}
containerSecurityContext: {}

jobs:
  # A job never ends beside a sidecar that keeps running. Use these to turn off its injection.
  # On the command line, "false" needs --set-string.
  podLabels: {}
  podAnnotations: {}
  # Overrides requests of 100m and 128Mi, and a limit of 512Mi.
  resources: {}
  # Helm prints the log of a job that fails. This crashes some versions of Flux.
  printLogs: false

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
