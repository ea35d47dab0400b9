# Alert rules for a region that is scraped as the job "borealis": see docs/api/monitoring.md.
# Adjust the thresholds to your disks and load. When an alert fires, `borealis status` gives the reason.
groups:
  - name: borealis
    rules:
      - alert: BorealisRegionDown
        expr: up{job="borealis"} == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "The control plane or the supervisor does not respond."}
      - alert: BorealisWriteQuorumLost
        expr: WriteQuorumLost == 1 or VolumeCopiesUp < 4
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Cluster {{ $labels.DBClusterIdentifier }} cannot commit."}
      - alert: BorealisWriterUnavailable
        expr: WriterDown == 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "The writer of {{ $labels.DBClusterIdentifier }} is not available."}
      - alert: BorealisCopiesMissing
        expr: VolumeCopiesUp < 6
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Cluster {{ $labels.DBClusterIdentifier }} has only {{ $value }} of 6 copies up."}
      - alert: BorealisStorageNodeBehind
        expr: StorageNodeLagBytes > 256 * 2^20
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.StorageNode }} is more than 256 MiB behind its peers."}
      - alert: BorealisStorageDiskLow
        expr: StorageNodeFreeBytes < 5 * 2^30
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.StorageNode }} has less than 5 GiB free."}
      - alert: BorealisReaderBehind
        expr: AuroraReplicaLag > 10000
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Reader {{ $labels.DBInstanceIdentifier }} is more than 10 s behind."}
      - alert: BorealisBackupFailed
        expr: BackupFailed == 1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Backups of {{ $labels.DBClusterIdentifier }} are failing."}
      - alert: BorealisBackupDamaged
        expr: BackupDamaged == 1
        labels: {severity: warning}
        annotations: {summary: "Backups of {{ or $labels.DBClusterIdentifier `a former volume` }} have lost objects."}
      - alert: BorealisBackupCleanupFailed
        expr: BackupCleanupFailed == 1
        for: 2h
        labels: {severity: warning}
        annotations: {summary: "Backups are neither expired nor checked for lost objects."}
      - alert: BorealisProcessKeepsFailing
        expr: increase(ProcessRestarts[10m]) > 5
        labels: {severity: warning}
        annotations: {summary: "Process {{ $labels.Process }} keeps restarting."}
