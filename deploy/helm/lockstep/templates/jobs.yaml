{{- $name := include "lockstep.name" . }}
{{- $jobs := dict "setup" "post-install,post-upgrade,post-rollback" }}
{{- /* A rollback runs the hooks of its target, so every revision of three needs this one. */}}
{{- if eq (int .Values.replicas) 3 }}
{{- $_ := set $jobs "shrink" "pre-upgrade,pre-rollback" }}
{{- end }}
{{- range $job, $hooks := $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $job }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-output-log-policy: hook-failed
    # Argo CD would otherwise wait for ready members first, and they wait for this job.
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/sync-wave: {{ eq $job "shrink" | ternary "-1" "0" | quote }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ eq $job "shrink" | ternary 300 3600 }}
  ttlSecondsAfterFinished: 86400
  template:
    spec:
      {{- include "lockstep.pod" $ | nindent 6 }}
      serviceAccountName: {{ $name }}-setup
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: {{ $job }}
          {{- include "lockstep.container" $ | nindent 10 }}
          command: [node, /scripts/{{ $job }}.mjs]
          env:
            {{- include "lockstep.env" $ | nindent 12 }}
            - { name: REPLICAS, value: {{ quote $.Values.replicas }} }
            - { name: BOOTSTRAP, value: {{ quote $.Values.bootstrap }} }
            - { name: CLIENTS, value: {{ include "lockstep.clients" $ | quote }} }
            - { name: HOSTS, value: {{ join "," $.Values.tls.hosts | quote }} }
            - { name: CLUSTER_DOMAIN, value: {{ quote $.Values.tls.clusterDomain }} }
            - name: NODE_EXTRA_CA_CERTS
              value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: scripts, mountPath: /scripts, readOnly: true }
      volumes:
        # The CAs' keys must not reach the node's disk.
        - { name: tmp, emptyDir: { medium: Memory } }
        - { name: scripts, configMap: { name: {{ $name }}-scripts } }
{{- end }}
