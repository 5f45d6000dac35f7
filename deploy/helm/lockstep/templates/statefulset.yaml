{{- $name := include "lockstep.name" . -}}
{{- $backup := .Values.backup -}}
{{- if and (not $backup.to) (or $backup.encryptTo $backup.existingSecret $backup.existingClaim) -}}
{{- fail "backup has settings but no target; set backup.to" -}}
{{- end -}}
{{- $tls := .Values.tls -}}
{{- if ne (empty $tls.existingSecret) (empty $tls.clientCaSecret) -}}
{{- fail "set both tls.existingSecret and tls.clientCaSecret, or neither" -}}
{{- end -}}
{{- if and $tls.existingSecret (or $tls.clients $tls.hosts) -}}
{{- fail "with tls.existingSecret the chart issues no certificates; remove tls.clients and tls.hosts" -}}
{{- end -}}
{{- if has (print $name "-member") (list $tls.existingSecret $tls.clientCaSecret) -}}
{{- fail (print "the chart keeps the admin token in the Secret " $name "-member; give yours another name") -}}
{{- end -}}
{{- range list .Values.commonLabels .Values.podLabels (.Values.jobs).podLabels -}}
{{- if hasKey (. | default dict) "app.kubernetes.io/name" -}}
{{- fail "the chart selects its pods by app.kubernetes.io/name; remove that label from the values" -}}
{{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{ include "lockstep.labels" (list $) }}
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
      {{ include "lockstep.labels" (list $ .Values.podLabels) }}
      {{- /* Members that wait to form a cluster need a restart to wait for a restore instead. */}}
      {{- $annotations := dict "lockstep/bootstrap" (toString .Values.bootstrap) "kubectl.kubernetes.io/default-container" "lockstep" }}
      annotations: {{ merge $annotations .Values.podAnnotations | toJson }}
    spec:
      {{- include "lockstep.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- $members := dict "matchLabels" (include "lockstep.selector" $ | fromYaml) }}
        {{- range . }}
        - {{ include "lockstep.override" (list (dict "labelSelector" $members) .) }}
        {{- end }}
      {{- end }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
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
            - { name: LOCKSTEP_MANUAL_BOOTSTRAP, value: "true" }
            - { name: LOCKSTEP_TLS_ONLY, value: "true" }
            {{- /* A variable, because the previous release would refuse the flag after a rollback. */}}
            {{- with .Values.zookeeperWords }}
            - { name: LOCKSTEP_ZOOKEEPER_WORDS, value: {{ join "," . | quote }} }
            {{- end }}
          args:
            - serve
            {{- $fixed := include "lockstep.fixedFlags" . | fromYaml }}
            {{- $flags := dict "log-format" "json" "initial-auth" "true" "admin-names" "admin" "metrics-names" "prometheus" }}
            {{- /* The user's CA may also sign the certificates of other services. */}}
            {{- if $tls.existingSecret }}
            {{- $_ := set $flags "peer-cert-allowed-hostname" (print $name ".$(NAMESPACE).svc") }}
            {{- end }}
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
          # The Service must drop this pod before its clients reconnect.
          lifecycle:
            preStop: { exec: { command: [sleep, "3"] } }
          startupProbe:
            tcpSocket: { port: admin }
            periodSeconds: 2
            failureThreshold: 150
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
        {{- with $tls.existingSecret }}
        - name: member
          projected:
            defaultMode: 288
            sources:
              - secret:
                  name: {{ quote . }}
                  items:
                    - { key: tls.crt, path: member.pem }
                    - { key: tls.key, path: member-key.pem }
                    - { key: ca.crt, path: member-ca.pem }
              - secret:
                  name: {{ quote $tls.clientCaSecret }}
                  items: [{ key: ca.crt, path: client-ca.pem }]
              - secret:
                  name: {{ $name }}-member
                  items: [{ key: admin-token, path: admin-token }]
        {{- else }}
        - { name: member, secret: { secretName: {{ $name }}-member, defaultMode: 288 } }
        {{- end }}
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
{{- $all := .Values.ipv4Only | default false | ternary "0.0.0.0" "[::]" }}
name: $(POD)
data-dir: /var/lib/lockstep/data
listen-peer: "{{ $all }}:2380"
listen-etcd: "{{ $all }}:2379"
listen-zookeeper: none
listen-zookeeper-tls: "{{ $all }}:2281"
listen-redis: none
listen-redis-tls: "{{ $all }}:6380"
listen-consul: "{{ $all }}:8501"
admin-token-file: /etc/member/admin-token
listen-admin: "https://{{ $all }}:7070"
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
