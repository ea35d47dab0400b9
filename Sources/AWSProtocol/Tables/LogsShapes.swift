// SPDX-License-Identifier: Apache-2.0
// Written by scripts/derive-shapes logs: do not edit.

extension ServiceModel {
    static let logsTable = """
        service logs
        protocol json 1.1
        version 2014-03-28
        signing logs
        target Logs_20140328
        operation AssociateKmsKey AssociateKmsKeyRequest - -
        operation CreateLogGroup CreateLogGroupRequest - -
        operation DeleteLogGroup DeleteLogGroupRequest - -
        operation DeleteRetentionPolicy DeleteRetentionPolicyRequest - -
        operation DescribeLogGroups DescribeLogGroupsRequest DescribeLogGroupsResponse -
        operation DescribeLogStreams DescribeLogStreamsRequest DescribeLogStreamsResponse -
        operation DisassociateKmsKey DisassociateKmsKeyRequest - -
        operation FilterLogEvents FilterLogEventsRequest FilterLogEventsResponse -
        operation GetLogEvents GetLogEventsRequest GetLogEventsResponse -
        operation ListTagsForResource ListTagsForResourceRequest ListTagsForResourceResponse -
        operation PutRetentionPolicy PutRetentionPolicyRequest - -
        operation TagResource TagResourceRequest - -
        operation UntagResource UntagResourceRequest - -
        structure AssociateKmsKeyRequest logGroupName:s kmsKeyId:s! resourceIdentifier:s
        structure CreateLogGroupRequest logGroupName:s! kmsKeyId:s tags:Tags logGroupClass:s
         deletionProtectionEnabled:b
        structure DeleteLogGroupRequest logGroupName:s!
        structure DeleteRetentionPolicyRequest logGroupName:s!
        structure DescribeLogGroupsRequest accountIdentifiers:AccountIds logGroupNamePrefix:s
         logGroupNamePattern:s nextToken:s limit:i includeLinkedAccounts:b logGroupClass:s
         logGroupIdentifiers:DescribeLogGroupsLogGroupIdentifiers
        structure DescribeLogGroupsResponse logGroups:LogGroups nextToken:s
        structure DescribeLogStreamsRequest logGroupName:s logGroupIdentifier:s logStreamNamePrefix:s
         orderBy:s descending:b nextToken:s limit:i
        structure DescribeLogStreamsResponse logStreams:LogStreams nextToken:s
        structure DisassociateKmsKeyRequest logGroupName:s resourceIdentifier:s
        structure FilterLogEventsRequest logGroupName:s logGroupIdentifier:s
         logStreamNames:InputLogStreamNames logStreamNamePrefix:s startTime:l endTime:l filterPattern:s
         nextToken:s limit:i interleaved:b unmask:b
        structure FilterLogEventsResponse events:FilteredLogEvents searchedLogStreams:SearchedLogStreams
         nextToken:s
        structure GetLogEventsRequest logGroupName:s logGroupIdentifier:s logStreamName:s! startTime:l
         endTime:l nextToken:s limit:i startFromHead:b unmask:b
        structure GetLogEventsResponse events:OutputLogEvents nextForwardToken:s nextBackwardToken:s
        structure ListTagsForResourceRequest resourceArn:s!
        structure ListTagsForResourceResponse tags:Tags
        structure PutRetentionPolicyRequest logGroupName:s! retentionInDays:i!
        structure TagResourceRequest resourceArn:s! tags:Tags!
        structure UntagResourceRequest resourceArn:s! tagKeys:TagKeyList!
        map Tags s s key value
        list AccountIds s member
        list DescribeLogGroupsLogGroupIdentifiers s member
        list LogGroups LogGroup member
        list LogStreams LogStream member
        list InputLogStreamNames s member
        list FilteredLogEvents FilteredLogEvent member
        list SearchedLogStreams SearchedLogStream member
        list OutputLogEvents OutputLogEvent member
        list TagKeyList s member
        structure LogGroup logGroupName:s creationTime:l retentionInDays:i metricFilterCount:i arn:s
         storedBytes:l kmsKeyId:s dataProtectionStatus:s inheritedProperties:InheritedProperties
         logGroupClass:s logGroupArn:s deletionProtectionEnabled:b bearerTokenAuthenticationEnabled:b
        structure LogStream logStreamName:s creationTime:l firstEventTimestamp:l lastEventTimestamp:l
         lastIngestionTime:l uploadSequenceToken:s arn:s storedBytes:l
        structure FilteredLogEvent logStreamName:s timestamp:l message:s ingestionTime:l eventId:s
        structure SearchedLogStream logStreamName:s searchedCompletely:b
        structure OutputLogEvent timestamp:l message:s ingestionTime:l
        list InheritedProperties s member
        error InvalidParameterException InvalidParameterException 400 sender
        error LimitExceededException LimitExceededException 400 sender
        error OperationAbortedException OperationAbortedException 400 sender
        error ResourceAlreadyExistsException ResourceAlreadyExistsException 400 sender
        error ResourceNotFoundException ResourceNotFoundException 400 sender
        error ServiceUnavailableException ServiceUnavailableException 400 sender
        error TooManyTagsException TooManyTagsException 400 sender
        error ValidationException ValidationException 400 sender
        """
}
