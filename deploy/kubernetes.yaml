# A three-member cluster with TLS. It needs the Secrets from `lockstep init`: see docs/install.md.
apiVersion: v1
kind: Service
metadata:
  name: lockstep-peers
spec:
  clusterIP: None
  # A member is ready only with a quorum, so members must find each other before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lockstep
  ports:
    - { name: peer, port: 2380 }
    - { name: admin, port: 7070 }
---
apiVersion: v1
kind: Service
metadata:
  name: lockstep
spec:
  selector:
    app.kubernetes.io/name: lockstep
  ports:
    - { name: etcd, port: 2379 }
    - { name: zookeeper, port: 2281 }
    - { name: redis, port: 6380 }
    - { name: consul, port: 8501 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockstep
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: lockstep
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lockstep
spec:
  serviceName: lockstep-peers
  replicas: 3
  # The default would wait for the first pod to be ready, which needs the second.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update deletes a pod even while another is down. Evict the pods
  # instead, which the disruption budget allows only one at a time.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels:
      app.kubernetes.io/name: lockstep
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lockstep
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: lockstep
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: lockstep
          # Replace this with the image that you built from deploy/Dockerfile and pushed.
          image: registry.example.com/lockstep-server:latest
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # For the probes and for `kubectl exec`.
            - { name: LOCKSTEP_ADMIN, value: "https://127.0.0.1:7070" }
            - { name: LOCKSTEP_CACERT, value: /etc/lockstep/$(POD)/member-ca.pem }
            - { name: LOCKSTEP_ADMIN_TOKEN_FILE, value: /etc/lockstep/$(POD)/admin-token }
          args:
            - serve
            - --config=/etc/lockstep/$(POD)/lockstep.yaml
            - --data-dir=/var/lib/lockstep/data
            - --log-format=json
          ports:
            - { name: peer, containerPort: 2380 }
            - { name: etcd, containerPort: 2379 }
            - { name: zookeeper, containerPort: 2281 }
            - { name: redis, containerPort: 6380 }
            - { name: consul, containerPort: 8501 }
            - { name: admin, containerPort: 7070 }
          # The admin port requires a certificate or the token, and httpGet can read neither.
          startupProbe:
            exec: { command: [lockstep, probe, livez] }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 60
          # livez needs no quorum: a restart would not bring a lost quorum back.
          livenessProbe:
            exec: { command: [lockstep, probe, livez] }
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 3
          readinessProbe:
            exec: { command: [lockstep, probe, readyz] }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 2
          # A member sizes its heap and its limit for data from this limit.
          resources:
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/lockstep }
            - { name: tmp, mountPath: /tmp }
            # A subPath would mount only this pod's Secret, but would not follow a renewal.
            - { name: lockstep-0, mountPath: /etc/lockstep/lockstep-0, readOnly: true }
            - { name: lockstep-1, mountPath: /etc/lockstep/lockstep-1, readOnly: true }
            - { name: lockstep-2, mountPath: /etc/lockstep/lockstep-2, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        # 288 is the mode 0440.
        - { name: lockstep-0, secret: { secretName: lockstep-0, defaultMode: 288 } }
        - { name: lockstep-1, secret: { secretName: lockstep-1, defaultMode: 288 } }
        - { name: lockstep-2, secret: { secretName: lockstep-2, defaultMode: 288 } }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
