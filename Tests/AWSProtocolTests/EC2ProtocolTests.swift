// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import Testing

/// EC2's variant of the query protocol: list items are numbered without an element name, and responses have no wrapper.
@Suite struct EC2ProtocolTests {
    private let model = ServiceModel.ec2

    private func read(_ form: String) throws -> (operation: AWSProtocol.Operation, input: AWSValue) {
        let request = HTTPRequestMessage(method: "POST", path: "/", query: "", headers: [], body: Array(form.utf8))
        return try WireCodec.read(request, model.answering(request))
    }

    @Test func `member names are capitalized in requests`() throws {
        let (operation, input) = try read(
            "Action=AuthorizeSecurityGroupIngress&Version=2016-11-15&GroupId=sg-1&DryRun=false"
                + "&IpPermissions.1.IpProtocol=tcp&IpPermissions.1.FromPort=5432&IpPermissions.1.ToPort=5433"
                + "&IpPermissions.1.IpRanges.2.CidrIp=10.0.0.0%2F8&IpPermissions.1.IpRanges.1.CidrIp=1.2.3.4%2F32"
                + "&IpPermissions.1.Groups.1.GroupId=sg-2"
                + "&TagSpecification.1.ResourceType=security-group-rule&TagSpecification.1.Tag.1.Key=a")
        #expect(operation.name == "AuthorizeSecurityGroupIngress")
        #expect(
            input == [
                "GroupId": "sg-1", "DryRun": false,
                "IpPermissions": [
                    [
                        "IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5433,
                        "IpRanges": [["CidrIp": "1.2.3.4/32"], ["CidrIp": "10.0.0.0/8"]],
                        "UserIdGroupPairs": [["GroupId": "sg-2"]],
                    ]
                ],
                "TagSpecifications": [["ResourceType": "security-group-rule", "Tags": [["Key": "a"]]]],
            ])
    }

    @Test func `an unsupported operation fails with InvalidAction`() {
        let error = #expect(throws: AWSError.self) { try read("Action=RunInstances&Version=2016-11-15") }
        #expect(error?.code == "InvalidAction")
    }

    @Test func `answers and errors are EC2's XML`() throws {
        let operation = try #require(model.operations["DescribeTags"])
        let answer = WireCodec.answer(
            ["Tags": [["Key": "a", "Value": "1", "ResourceId": "sg-1", "ResourceType": "security-group"]]],
            to: operation, model: model, requestID: "r")
        let head = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
        #expect(
            String(decoding: answer.body, as: UTF8.self) == head
                + "<DescribeTagsResponse xmlns=\"http://ec2.amazonaws.com/doc/2016-11-15\"><requestId>r</requestId>"
                + "<tagSet><item><key>a</key><resourceId>sg-1</resourceId><resourceType>security-group</resourceType>"
                + "<value>1</value></item></tagSet></DescribeTagsResponse>")
        let error = WireCodec.error(AWSError("InvalidGroup.NotFound", "no"), model: model, requestID: "r")
        #expect(
            String(decoding: error.body, as: UTF8.self) == head
                + "<Response><Errors><Error><Code>InvalidGroup.NotFound</Code><Message>no</Message></Error></Errors>"
                + "<RequestID>r</RequestID></Response>")
    }
}
