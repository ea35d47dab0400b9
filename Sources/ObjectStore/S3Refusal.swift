// SPDX-License-Identifier: Apache-2.0

/// An error response from an S3 server.
struct S3Refusal: Error, CustomStringConvertible {
    var status: UInt
    /// Such as `NoSuchKey`.
    var code: String
    /// The server's explanation.
    var message: String?
    /// Method and object.
    var request: String
    /// The bucket's region, if it differs from the requested one.
    var region: String?

    /// Whether the error is transient, so that a retry may succeed.
    var isPassing: Bool { status < 300 || status >= 500 || status == 429 || status == 408 || code == "RequestTimeout" }
    /// Whether there is no such object. A bare 404 may come from a gateway that has lost its route to the store.
    var isAbsence: Bool { status == 404 && code == "NoSuchKey" }

    var description: String { "the object store returned \(status) \(code) for \(request) (\(remedy))" }

    private var remedy: String {
        if let region { return "the bucket is in another region: set region=\(region) in its address" }
        return switch status {
        case _ where code == "NoSuchBucket": "create the bucket, or correct its name"
        case _ where code == "RequestTimeTooSkewed": "correct this machine's clock"
        case _ where ["InvalidRequest", "InvalidArgument"].contains(code) && message != nil:
            String(String.UnicodeScalarView((message ?? "").unicodeScalars.prefix(200).filter { $0 >= " " }))
        case ..<300: "the answer is a web page: check the address, and any gateway in front of the store"
        case 400..<404: "check the credentials, which have to allow listing, reading, writing and deleting"
        default: "check the server, and try again"
        }
    }
}
