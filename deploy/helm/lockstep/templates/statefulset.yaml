{{- $name := include "lockstep.name" . -}}
{{- $backup := .Values.backup -}}
{{- if and (not $backup.to) (or $backup.encryptTo $backup.existingSecret $backup.existingClaim) -}}
{{- fail "backup has settings but no target; set backup.to" -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # The default would wait for the first pod to be ready, which needs the second.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update deletes a pod even while another is down. The setup job evicts
  # the pods instead, which the disruption budget allows only one at a time.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels:
      {{ include "lockstep.selector" . }}
  template:
    metadata:
      labels:
        {{ include "lockstep.selector" . }}
      annotations:
        # Members that wait to form a cluster need a restart to wait for a restore instead.
        lockstep/bootstrap: {{ quote .Values.bootstrap }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "lockstep.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          {{- $preferred := list "topology.kubernetes.io/zone" }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{ include "lockstep.selector" . }}
          {{- else }}
          {{- $preferred = append $preferred "kubernetes.io/hostname" }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range $preferred }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels:
                    {{ include "lockstep.selector" $ }}
            {{- end }}
      containers:
        - name: lockstep
          {{- include "lockstep.container" . | nindent 10 }}
          envFrom:
            # The setup job records here whether the cluster has formed.
            - configMapRef: { name: {{ $name }}-state }
            {{- with $backup.existingSecret }}
            - secretRef: { name: {{ quote . }} }
            {{- end }}
          env:
            {{- include "lockstep.env" . | nindent 12 }}
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: POD_HOST, value: $(POD).{{ $name }}-peers.$(NAMESPACE).svc }
            # For the probes and for `kubectl exec`.
            - { name: LOCKSTEP_ADMIN, value: "https://127.0.0.1:7070" }
            - { name: LOCKSTEP_CACERT, value: /etc/member/member-ca.pem }
            - { name: LOCKSTEP_ADMIN_TOKEN_FILE, value: /etc/member/admin-token }
            # 0.5.0 would refuse these as flags.
            - { name: LOCKSTEP_MANUAL_BOOTSTRAP, value: "true" }
            - { name: LOCKSTEP_TLS_ONLY, value: "true" }
          args:
            - serve
            {{- $fixed := include "lockstep.fixedFlags" . | fromYaml }}
            {{- $flags := dict "log-format" "json" "initial-auth" "true" "admin-names" "admin" "metrics-names" "prometheus" }}
            {{- range $flag, $value := .Values.settings }}
            {{- if or (hasKey $fixed $flag) (regexMatch "^(initial-cluster(-state)?|manual-bootstrap)$" $flag) }}
            {{- fail (print "the chart sets " $flag " itself; remove it from settings") }}
            {{- end }}
            {{- $_ := set $flags $flag $value }}
            {{- end }}
            {{- range $flag, $value := merge $flags $fixed }}
            {{- if not (kindIs "invalid" $value) }}
            - {{ printf "--%s=%s" $flag (ternary $value (toJson $value) (kindIs "string" $value)) | quote }}
            {{- end }}
            {{- end }}
          ports:
            - { name: peer, containerPort: 2380 }
            - { name: etcd, containerPort: 2379 }
            - { name: zookeeper, containerPort: 2281 }
            - { name: redis, containerPort: 6380 }
            - { name: consul, containerPort: 8501 }
            - { name: admin, containerPort: 7070 }
          startupProbe:
            tcpSocket: { port: admin }
            periodSeconds: 5
            failureThreshold: 60
          # The admin port requires a certificate or the token, and httpGet can read neither.
          # livez needs no quorum: a restart would not bring a lost quorum back. The timeout is
          # long because the command starts slowly on a busy node, where a restart only harms.
          livenessProbe:
            exec: { command: [lockstep, probe, livez] }
            periodSeconds: 60
            timeoutSeconds: 45
            failureThreshold: 2
          # Only a voter that has caught up is ready, so that the budget counts only those.
          readinessProbe:
            exec: { command: [lockstep, probe, readyz] }
            periodSeconds: 10
            timeoutSeconds: 20
            failureThreshold: 2
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/lockstep }
            - { name: tmp, mountPath: /tmp }
            - { name: scripts, mountPath: /scripts, readOnly: true }
            - { name: member, mountPath: /etc/member, readOnly: true }
            {{- if $backup.existingClaim }}
            - { name: backup, mountPath: /mnt/backup }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: scripts, configMap: { name: {{ $name }}-scripts } }
        # 288 is the mode 0440.
        - { name: member, secret: { secretName: {{ $name }}-member, defaultMode: 288 } }
        {{- with $backup.existingClaim }}
        - { name: backup, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }

{{- define "lockstep.fixedFlags" }}
name: $(POD)
data-dir: /var/lib/lockstep/data
listen-peer: 0.0.0.0:2380
listen-etcd: 0.0.0.0:2379
listen-zookeeper: none
listen-zookeeper-tls: 0.0.0.0:2281
listen-redis: none
listen-redis-tls: 0.0.0.0:6380
listen-consul: 0.0.0.0:8501
admin-token-file: /etc/member/admin-token
listen-admin: https://0.0.0.0:7070
advertise-peer: $(POD_HOST):2380
advertise-etcd: $(POD_HOST):2379
advertise-consul: $(POD_HOST):8501
advertise-admin: $(POD_HOST):7070
peer-cert-file: /etc/member/member.pem
peer-key-file: /etc/member/member-key.pem
peer-trusted-ca-file: /etc/member/member-ca.pem
cert-file: /etc/member/member.pem
key-file: /etc/member/member-key.pem
trusted-ca-file: /etc/member/client-ca.pem
client-cert-auth: "true"
{{- with .Values.backup.to }}
backup-to: {{ quote . }}
{{- end }}
{{- with .Values.backup.encryptTo }}
backup-encrypt-to: {{ join "," . }}
{{- end }}
{{- end }}
