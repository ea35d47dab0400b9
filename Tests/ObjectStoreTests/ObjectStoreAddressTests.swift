// SPDX-License-Identifier: Apache-2.0

import ObjectStore
import Testing

@Suite struct ObjectStoreAddressTests {
    private static let keys = ["BOREALIS_S3_ACCESS_KEY_ID": "key", "BOREALIS_S3_SECRET_ACCESS_KEY": "secret"]

    @Test(arguments: [
        "/var/backups", "s3://backups", "s3://backups/region/one?region=eu-central-1",
        "s3://my.backups?region=eu-central-1&endpoint=https://minio.example:9000",
    ])
    func `valid addresses are accepted`(address: String) throws {
        #expect(try openObjectStore(address, environment: Self.keys).address == address)
    }

    @Test(arguments: [
        "", "backups", "s3://", "s3:///x", "s3://b/a b", "s3://b/../c", "s3://b?zone=1", "s3://b?region=", "http://b",
        "s3://b?endpoint=minio:9000", "s3://b?endpoint=https://minio/path", "s3://b?endpoint=http://127.0.0.1:90000",
    ])
    func `invalid addresses are refused`(address: String) {
        #expect(throws: ObjectStoreError.self) { try openObjectStore(address, environment: Self.keys) }
    }

    @Test func `the region's own credentials are not used for the bucket`() {
        let environment = [
            "AWS_ACCESS_KEY_ID": "own", "AWS_SECRET_ACCESS_KEY": "own", "AWS_SHARED_CREDENTIALS_FILE": "/nowhere",
        ]
        #expect(throws: ObjectStoreError.self) { try openObjectStore("s3://backups", environment: environment) }
    }
}
