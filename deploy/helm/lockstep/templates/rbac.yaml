{{- $name := include "lockstep.name" . }}
{{- $pods := list }}
{{- range until 5 }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
{{- range $job := eq (int .Values.replicas) 3 | ternary (list "setup" "shrink") (list "setup") }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "lockstep.accountMetadata" (list $ $job) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "lockstep.accountMetadata" (list $ $job) }}
rules:
  {{- if eq $job "setup" }}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch]
    resourceNames:
      - {{ $name }}-ca
      - {{ $name }}-member
      {{- range include "lockstep.clients" $ | splitList "," | compact }}
      - {{ $name }}-client-{{ . }}
      {{- end }}
  # A cluster that was installed without the chart has its admin token here.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames: [{{ $name }}-0]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, patch]
    resourceNames: [{{ $name }}-state]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
    resourceNames: [{{ join ", " $pods }}]
  {{- end }}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames: {{ list (print $name "-member") $.Values.tls.existingSecret $.Values.tls.clientCaSecret | compact | toJson }}
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get]
    resourceNames: [{{ $name }}]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get{{ if eq $job "setup" }}, delete{{ end }}]
    resourceNames: [{{ join ", " $pods }}]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, delete]
    resourceNames: [data-{{ $name }}-3, data-{{ $name }}-4]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "lockstep.accountMetadata" (list $ $job) }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-{{ $job }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-{{ $job }} }
{{- end }}

{{- define "lockstep.accountMetadata" -}}
metadata:
  name: {{ include "lockstep.name" (first .) }}-{{ last . }}
  {{ include "lockstep.labels" (list (first .)) }}
  annotations:
    argocd.argoproj.io/sync-wave: "-2"
    {{- /* This job can run before any ordinary object of the chart exists. */}}
    {{- if eq (last .) "shrink" }}
    argocd.argoproj.io/hook: Sync
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- end }}
{{- end }}
