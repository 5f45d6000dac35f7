{{- define "lockstep.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-lockstep") (contains "lockstep" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,44}$" $name) -}}
{{- fail (print $name " must begin with a letter, and have no dot and at most 45 characters; choose another release name") -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* A StatefulSet's selector cannot change, and this is the one of the manifest of 0.5.0. */}}
{{- define "lockstep.selector" -}}
app.kubernetes.io/name: {{ include "lockstep.name" . }}
{{- end }}

{{- define "lockstep.clients" -}}
{{ concat .Values.tls.clients (ternary (list "prometheus") list .Values.serviceMonitor.enabled) | uniq | join "," }}
{{- end }}

{{/* What the pods of the members and of the jobs have in common. */}}
{{- define "lockstep.pod" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "lockstep.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion | toJson | trimAll "\"" }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "lockstep.env" -}}
- { name: STATEFUL_SET, value: {{ include "lockstep.name" . }} }
- name: NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
{{- end }}
