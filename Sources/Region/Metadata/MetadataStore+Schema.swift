// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import GRDB

/// The schema only grows, by migrations that are never changed or reordered once released.
extension MetadataStore {
    static var migrator: DatabaseMigrator {
        var migrator = DatabaseMigrator()
        for (name, sql) in migrations { migrator.registerMigration(name) { try $0.execute(sql: sql) } }
        return migrator
    }

    private static let accounts = EngineAccounts.numbers

    private static let migrations: KeyValuePairs<String, String> = [
        "1": """
        CREATE TABLE setting (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT;
        CREATE TABLE volume (
            id TEXT PRIMARY KEY, groupBytes INTEGER NOT NULL, chunkBytes INTEGER NOT NULL,
            dataKey BLOB NOT NULL, created TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP) STRICT;
        CREATE TABLE cluster (
            id TEXT PRIMARY KEY, engine TEXT NOT NULL, volume TEXT NOT NULL REFERENCES volume (id),
            state TEXT NOT NULL, host TEXT NOT NULL, port INTEGER NOT NULL, superuser TEXT NOT NULL,
            password BLOB NOT NULL, created TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP) STRICT;
        CREATE TABLE engineSetting (
            cluster TEXT NOT NULL REFERENCES cluster (id), name TEXT NOT NULL, value TEXT NOT NULL,
            PRIMARY KEY (cluster, name)) STRICT;
        CREATE TABLE instance (id TEXT PRIMARY KEY, cluster TEXT NOT NULL REFERENCES cluster (id)) STRICT;
        CREATE TABLE node (
            id TEXT PRIMARY KEY, role TEXT NOT NULL, host TEXT NOT NULL, port INTEGER NOT NULL) STRICT;
        CREATE TABLE protectionGroup (
            volume TEXT NOT NULL REFERENCES volume (id), number INTEGER NOT NULL,
            membershipEpoch INTEGER NOT NULL, sets TEXT NOT NULL, PRIMARY KEY (volume, number)) STRICT;
        """,
        "2": """
        ALTER TABLE node ADD COLUMN state TEXT NOT NULL DEFAULT 'member';
        ALTER TABLE node ADD COLUMN replaces TEXT;
        ALTER TABLE node ADD COLUMN directory TEXT;
        """,
        "control plane": """
        ALTER TABLE cluster ADD COLUMN isManaged INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE instance ADD COLUMN isRunning INTEGER NOT NULL DEFAULT 1;
        ALTER TABLE instance ADD COLUMN generation INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE instance ADD COLUMN settings TEXT NOT NULL DEFAULT '{}';
        """,
        "readers": """
        ALTER TABLE cluster ADD COLUMN writer TEXT;
        ALTER TABLE cluster ADD COLUMN failover TEXT;
        ALTER TABLE instance ADD COLUMN host TEXT NOT NULL DEFAULT '';
        ALTER TABLE instance ADD COLUMN zone TEXT NOT NULL DEFAULT '';
        ALTER TABLE instance ADD COLUMN tier INTEGER NOT NULL DEFAULT 1;
        ALTER TABLE instance ADD COLUMN memoryBytes INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE instance ADD COLUMN number INTEGER NOT NULL DEFAULT 1;
        UPDATE cluster SET writer = (SELECT min(id) FROM instance WHERE instance.cluster = cluster.id);
        """,
        "endpoints": """
        CREATE TABLE endpoint (
            id TEXT PRIMARY KEY, cluster TEXT NOT NULL REFERENCES cluster (id) ON DELETE CASCADE, kind TEXT NOT NULL,
            host TEXT NOT NULL, members TEXT, excluded TEXT NOT NULL DEFAULT '[]') STRICT;
        """,
        "classes": "ALTER TABLE instance ADD COLUMN class TEXT NOT NULL DEFAULT ''",
        // Before this migration, a volume's row remained after its cluster was deleted.
        "removed volumes": """
        ALTER TABLE volume ADD COLUMN isRemoved INTEGER NOT NULL DEFAULT 0;
        UPDATE volume SET isRemoved = 1 WHERE id NOT IN (SELECT volume FROM cluster);
        """,
        "backups": """
        ALTER TABLE cluster ADD COLUMN origin TEXT;
        ALTER TABLE cluster ADD COLUMN backupDays INTEGER NOT NULL DEFAULT 1;
        """,
        "former volumes": """
        CREATE TABLE formerVolume (id TEXT PRIMARY KEY, backupDays INTEGER NOT NULL, keptUntil INTEGER NOT NULL) STRICT;
        """,
        "network": """
        CREATE TABLE networkAddress (owner TEXT PRIMARY KEY, host TEXT, port INTEGER NOT NULL) STRICT;
        """,
        "security groups": "ALTER TABLE cluster ADD COLUMN allowed TEXT",
        "pausing": """
        ALTER TABLE cluster ADD COLUMN pauseSeconds INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE cluster ADD COLUMN isPaused INTEGER NOT NULL DEFAULT 0;
        """,
        "clones": "ALTER TABLE volume ADD COLUMN isUnfinished INTEGER NOT NULL DEFAULT 0",
        "hosts": """
        CREATE TABLE host (zone TEXT PRIMARY KEY, address TEXT) STRICT;
        ALTER TABLE instance ADD COLUMN port INTEGER;
        """,
        "backtrack": """
        CREATE TABLE backtrack (
            id TEXT PRIMARY KEY, cluster TEXT NOT NULL, volume TEXT NOT NULL, since INTEGER NOT NULL,
            until INTEGER NOT NULL, moment INTEGER NOT NULL, earliest INTEGER NOT NULL) STRICT;
        ALTER TABLE cluster ADD COLUMN since INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE cluster ADD COLUMN start INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE cluster ADD COLUMN backtrackSeconds INTEGER NOT NULL DEFAULT 0;
        UPDATE cluster SET since = CAST(strftime('%s', 'now') AS INTEGER) * 1000000;
        """,
        "global clusters": "ALTER TABLE cluster ADD COLUMN global BLOB",
        "token logins": "ALTER TABLE cluster ADD COLUMN logins BLOB",
        "accounts": """
        ALTER TABLE cluster ADD COLUMN account INTEGER NOT NULL DEFAULT 0;
        UPDATE cluster SET account = \(accounts.lowerBound) + abs(random() % \(accounts.count));
        CREATE UNIQUE INDEX cluster_account ON cluster (account);
        """,
        "major versions": """
        ALTER TABLE cluster ADD COLUMN majorVersion INTEGER;
        ALTER TABLE cluster ADD COLUMN upgrade TEXT;
        ALTER TABLE backtrack ADD COLUMN majorVersion INTEGER;
        """,
        "last volumes": "ALTER TABLE formerVolume ADD COLUMN lastVolume TEXT",
        "unsaved volumes": "ALTER TABLE volume ADD COLUMN unsavedOf TEXT REFERENCES cluster (id) ON DELETE SET NULL",
        "API names": "ALTER TABLE cluster ADD COLUMN apiName TEXT",
        "API names of instances": "ALTER TABLE instance ADD COLUMN apiName TEXT",
        "leaving instances": "ALTER TABLE instance ADD COLUMN isLeaving INTEGER NOT NULL DEFAULT 0",
        "signed backups": """
        ALTER TABLE volume ADD COLUMN hasUnsignedBackups INTEGER NOT NULL DEFAULT 0;
        UPDATE volume SET hasUnsignedBackups = 1;
        """,
        "fallbacks": "ALTER TABLE volume ADD COLUMN fallbackOf TEXT REFERENCES cluster (id) ON DELETE SET NULL",
        "incarnations of instances": "ALTER TABLE instance ADD COLUMN incarnation TEXT NOT NULL DEFAULT ''",
        "API settings": """
        ALTER TABLE cluster ADD COLUMN hasAPISettings INTEGER NOT NULL DEFAULT 0;
        UPDATE cluster SET hasAPISettings = id IN (SELECT cluster FROM instance WHERE generation > 0);
        """,
    ]
}
