// SPDX-License-Identifier: Apache-2.0

/// The wire protocols that AWS services speak.
package enum WireProtocol: Sendable, Equatable {
    /// Form-encoded requests, XML responses.
    case query
    /// The same, with EC2's own names, flat lists and error shape.
    case ec2
    /// JSON both ways, the operation in `X-Amz-Target`; the version is `1.0` or `1.1`.
    case json(version: String)
    case restJSON
    /// Smithy's RPC v2: CBOR both ways, the operation in the path.
    case cbor

    /// Whether a request could be in this protocol. No header identifies form or REST requests.
    fileprivate func isSpoken(by request: HTTPRequestMessage) -> Bool {
        switch self {
        case .cbor: request.header(CBORCodec.mark.name) == CBORCodec.mark.value
        case .json: request.header("x-amz-target") != nil
        case .query, .ec2, .restJSON: true
        }
    }
}

/// What a value of some type looks like on the wire.
package indirect enum Shape: Sendable {
    case string, integer, long, boolean, timestamp, double, float, blob
    case structure([Member])
    case list(Reference, name: String, isFlat: Bool)
    case map(key: Reference, value: Reference, keyName: String, valueName: String, isFlat: Bool)

    package struct Member: Sendable {
        /// The name that handlers use.
        package var name: String
        /// The name in XML and JSON.
        package var wireName: String
        /// The name in form-encoded requests.
        package var queryName: String
        package var isRequired: Bool
        /// Whether the value must be kept out of logs.
        package var isSecret: Bool
        package var target: Reference
    }

    /// A primitive, or the name of a shape in the same table.
    package enum Reference: Sendable {
        case primitive(Shape)
        case named(String)
    }
}

package struct Operation: Sendable {
    package var name: String
    package var input: String?
    package var output: String?
    /// The element that wraps an XML answer's members.
    package var resultWrapper: String?
    /// In REST protocols: the request's method and path, and the response's status.
    package var method: String?
    package var path: String?
    package var status = 200
}

/// An error that an operation may answer with.
package struct ErrorShape: Sendable, Equatable {
    package var code: String
    package var status: Int
    package var isSenderFault: Bool
}

/// A service's operations and shapes: names and types, read from a table that `scripts/derive-shapes` writes.
///
/// Each line of a table has one of these forms. A line that starts with a space continues the previous one.
///
///     service|version|signing|namespace|target VALUE
///     protocol query|ec2|json VERSION|rest-json|smithy-rpc-v2-cbor
///                                 with several, a request uses the first that matches
///     operation NAME INPUT|- OUTPUT|- WRAPPER|- [METHOD PATH STATUS]
///     structure NAME MEMBER…      MEMBER is NAME[@WIRE][^QUERY]:TYPE[!][*]   (! required, * secret)
///                                 QUERY defaults to WIRE, capitalized in EC2's protocol
///     list NAME TYPE ITEMNAME [flat]
///     map NAME KEYTYPE VALUETYPE KEYNAME VALUENAME [flat]
///     error NAME CODE STATUS sender|receiver
///
/// A type is a letter (s i l b t d f x: string, integer, long, boolean, timestamp, double, float, blob) or a shape's
/// name.
package struct ServiceModel: Sendable {
    package private(set) var name = ""
    package private(set) var version = ""
    /// The service's name in a signature's credential scope.
    package private(set) var signingName = ""
    package private(set) var namespace = ""
    package private(set) var targetPrefix = ""
    /// The protocol used to decode requests and encode responses.
    package private(set) var wireProtocol = WireProtocol.query
    /// All protocols that the service supports.
    private var protocols: [WireProtocol] = []
    package private(set) var operations: [String: Operation] = [:]
    package private(set) var errors: [String: ErrorShape] = [:]
    private var shapes: [String: Shape] = [:]

    package static let rds = ServiceModel(table: rdsTable)
    package static let sts = ServiceModel(table: stsTable)
    package static let secretsManager = ServiceModel(table: secretsmanagerTable)
    package static let cloudTrail = ServiceModel(table: cloudtrailTable)
    package static let kms = ServiceModel(table: kmsTable)
    package static let rdsData = ServiceModel(table: rdsDataTable)
    package static let cloudWatch = ServiceModel(table: cloudwatchTable)
    package static let ec2 = ServiceModel(table: ec2Table)
    package static let iam = ServiceModel(table: iamTable)
    package static let kinesis = ServiceModel(table: kinesisTable)
    package static let sns = ServiceModel(table: snsTable)
    package static let config = ServiceModel(table: configTable)
    package static let insights = ServiceModel(table: piTable)
    package static let logs = ServiceModel(table: logsTable)
    package static let autoScaling = ServiceModel(table: applicationAutoscalingTable)

    /// - Precondition: the table is well-formed; tables are part of the program.
    package init(table: String) {
        var line: [Substring] = []
        for text in table.split(separator: "\n") {
            if !text.hasPrefix(" ") {
                read(line)
                line = []
            }
            line += text.split(separator: " ")
        }
        read(line)
    }

    /// Returns this model set to the request's protocol. Most services support only one.
    package func answering(_ request: HTTPRequestMessage) -> ServiceModel {
        var model = self
        model.wireProtocol = protocols.first { $0.isSpoken(by: request) } ?? wireProtocol
        return model
    }

    /// Whether errors also carry their legacy query protocol codes.
    var isQueryCompatible: Bool { protocols.contains(.query) }

    /// The name of the error shape with this code, or the code itself if there is none.
    func errorShape(of code: String) -> String {
        let names = errors.filter { $0.value.code == code }.keys
        return names.contains(code) ? code : names.min() ?? code
    }

    /// - Precondition: the table has the shape.
    package func shape(_ reference: Shape.Reference) -> Shape {
        switch reference {
        case .primitive(let shape): return shape
        case .named(let name):
            guard let shape = shapes[name] else { preconditionFailure("the table of \(self.name) lacks \(name)") }
            return shape
        }
    }

    package func shape(named name: String?) -> Shape { name.map { shape(.named($0)) } ?? .structure([]) }

    private mutating func read(_ line: [Substring]) {
        guard let kind = line.first else { return }
        let words = line.dropFirst().map(String.init)
        switch kind {
        case "service": name = words[0]
        case "version": version = words[0]
        case "signing": signingName = words[0]
        case "namespace": namespace = words[0]
        case "target": targetPrefix = words[0]
        case "protocol":
            protocols.append(Self.wireProtocol(words))
            wireProtocol = protocols[0]
        case "operation":
            let optional = words.map { $0 == "-" ? nil : $0 }
            operations[words[0]] = Operation(
                name: words[0], input: optional[1], output: optional[2], resultWrapper: optional[3],
                method: words.count > 4 ? words[4] : nil, path: words.count > 5 ? words[5] : nil,
                status: words.count > 6 ? Int(words[6]) ?? 200 : 200)
        case "structure": shapes[words[0]] = .structure(words.dropFirst().map { member($0) })
        case "list":
            shapes[words[0]] = .list(Self.reference(words[1]), name: words[2], isFlat: words.last == "flat")
        case "map":
            shapes[words[0]] = .map(
                key: Self.reference(words[1]), value: Self.reference(words[2]), keyName: words[3],
                valueName: words[4], isFlat: words.count > 5)
        case "error":
            errors[words[0]] = ErrorShape(
                code: words[1], status: Int(words[2]) ?? 400, isSenderFault: words[3] == "sender")
        default: preconditionFailure("a shape table has the invalid line \(line)")
        }
    }

    private static func wireProtocol(_ words: [String]) -> WireProtocol {
        switch words[0] {
        case "query": .query
        case "ec2": .ec2
        case "json": .json(version: words[1])
        case "rest-json": .restJSON
        case "smithy-rpc-v2-cbor": .cbor
        default: preconditionFailure("a shape table has the unknown protocol \(words[0])")
        }
    }

    private static func reference(_ text: some StringProtocol) -> Shape.Reference {
        switch text {
        case "s": .primitive(.string)
        case "i": .primitive(.integer)
        case "l": .primitive(.long)
        case "b": .primitive(.boolean)
        case "t": .primitive(.timestamp)
        case "d": .primitive(.double)
        case "f": .primitive(.float)
        case "x": .primitive(.blob)
        default: .named(String(text))
        }
    }

    private func member(_ text: String) -> Shape.Member {
        let colon = text.lastIndex(of: ":") ?? text.endIndex
        var type = text[colon...].dropFirst()
        let isSecret = type.hasSuffix("*")
        if isSecret { type = type.dropLast() }
        let isRequired = type.hasSuffix("!")
        if isRequired { type = type.dropLast() }
        let query = text[..<colon].split(separator: "^", maxSplits: 1)
        let wire = query[0].split(separator: "@", maxSplits: 1)
        let wireName = String(wire.last ?? query[0])
        let formName = wireProtocol == .ec2 ? wireName.prefix(1).uppercased() + wireName.dropFirst() : wireName
        return Shape.Member(
            name: String(wire[0]), wireName: wireName, queryName: query.count > 1 ? String(query[1]) : formName,
            isRequired: isRequired, isSecret: isSecret, target: Self.reference(type))
    }
}
