// SPDX-License-Identifier: Apache-2.0
// Written by scripts/derive-shapes sns: do not edit.

extension ServiceModel {
    static let snsTable = """
        service sns
        protocol query
        version 2010-03-31
        signing sns
        namespace http://sns.amazonaws.com/doc/2010-03-31/
        operation ConfirmSubscription ConfirmSubscriptionInput ConfirmSubscriptionResponse
         ConfirmSubscriptionResult
        operation CreateTopic CreateTopicInput CreateTopicResponse CreateTopicResult
        operation DeleteTopic DeleteTopicInput - -
        operation GetSubscriptionAttributes GetSubscriptionAttributesInput GetSubscriptionAttributesResponse
         GetSubscriptionAttributesResult
        operation GetTopicAttributes GetTopicAttributesInput GetTopicAttributesResponse
         GetTopicAttributesResult
        operation ListSubscriptions ListSubscriptionsInput ListSubscriptionsResponse ListSubscriptionsResult
        operation ListSubscriptionsByTopic ListSubscriptionsByTopicInput ListSubscriptionsByTopicResponse
         ListSubscriptionsByTopicResult
        operation ListTagsForResource ListTagsForResourceRequest ListTagsForResourceResponse
         ListTagsForResourceResult
        operation ListTopics ListTopicsInput ListTopicsResponse ListTopicsResult
        operation Publish PublishInput PublishResponse PublishResult
        operation SetSubscriptionAttributes SetSubscriptionAttributesInput - -
        operation SetTopicAttributes SetTopicAttributesInput - -
        operation Subscribe SubscribeInput SubscribeResponse SubscribeResult
        operation TagResource TagResourceRequest TagResourceResponse TagResourceResult
        operation Unsubscribe UnsubscribeInput - -
        operation UntagResource UntagResourceRequest UntagResourceResponse UntagResourceResult
        structure ConfirmSubscriptionInput TopicArn:s! Token:s!* AuthenticateOnUnsubscribe:s
        structure ConfirmSubscriptionResponse SubscriptionArn:s
        structure CreateTopicInput Name:s! Attributes:TopicAttributesMap Tags:TagList DataProtectionPolicy:s
        structure CreateTopicResponse TopicArn:s
        structure DeleteTopicInput TopicArn:s!
        structure GetSubscriptionAttributesInput SubscriptionArn:s!
        structure GetSubscriptionAttributesResponse Attributes:SubscriptionAttributesMap
        structure GetTopicAttributesInput TopicArn:s!
        structure GetTopicAttributesResponse Attributes:TopicAttributesMap
        structure ListSubscriptionsInput NextToken:s
        structure ListSubscriptionsResponse Subscriptions:SubscriptionsList NextToken:s
        structure ListSubscriptionsByTopicInput TopicArn:s! NextToken:s
        structure ListSubscriptionsByTopicResponse Subscriptions:SubscriptionsList NextToken:s
        structure ListTagsForResourceRequest ResourceArn:s!
        structure ListTagsForResourceResponse Tags:TagList
        structure ListTopicsInput NextToken:s
        structure ListTopicsResponse Topics:TopicsList NextToken:s
        structure PublishInput TopicArn:s TargetArn:s PhoneNumber:s* Message:s!* Subject:s*
         MessageStructure:s MessageAttributes:MessageAttributeMap* MessageDeduplicationId:s MessageGroupId:s
        structure PublishResponse MessageId:s SequenceNumber:s
        structure SetSubscriptionAttributesInput SubscriptionArn:s! AttributeName:s! AttributeValue:s
        structure SetTopicAttributesInput TopicArn:s! AttributeName:s! AttributeValue:s
        structure SubscribeInput TopicArn:s! Protocol:s! Endpoint:s* Attributes:SubscriptionAttributesMap
         ReturnSubscriptionArn:b
        structure SubscribeResponse SubscriptionArn:s
        structure TagResourceRequest ResourceArn:s! Tags:TagList!
        structure TagResourceResponse
        structure UnsubscribeInput SubscriptionArn:s!
        structure UntagResourceRequest ResourceArn:s! TagKeys:TagKeyList!
        structure UntagResourceResponse
        map TopicAttributesMap s s key value
        list TagList Tag member
        map SubscriptionAttributesMap s s key value
        list SubscriptionsList Subscription member
        list TopicsList Topic member
        map MessageAttributeMap s MessageAttributeValue Name Value
        list TagKeyList s member
        structure Tag Key:s! Value:s!
        structure Subscription SubscriptionArn:s Owner:s Protocol:s Endpoint:s* TopicArn:s
        structure Topic TopicArn:s
        structure MessageAttributeValue DataType:s! StringValue:s BinaryValue:x
        error AuthorizationErrorException AuthorizationError 403 sender
        error ConcurrentAccessException ConcurrentAccess 400 sender
        error EndpointDisabledException EndpointDisabled 400 sender
        error FilterPolicyLimitExceededException FilterPolicyLimitExceeded 403 sender
        error InternalErrorException InternalError 500 receiver
        error InvalidParameterException InvalidParameter 400 sender
        error InvalidParameterValueException ParameterValueInvalid 400 sender
        error InvalidSecurityException InvalidSecurity 403 sender
        error InvalidStateException InvalidState 400 sender
        error KMSAccessDeniedException KMSAccessDenied 400 sender
        error KMSDisabledException KMSDisabled 400 sender
        error KMSInvalidStateException KMSInvalidState 400 sender
        error KMSNotFoundException KMSNotFound 400 sender
        error KMSOptInRequired KMSOptInRequired 403 sender
        error KMSThrottlingException KMSThrottling 400 sender
        error NotFoundException NotFound 404 sender
        error PlatformApplicationDisabledException PlatformApplicationDisabled 400 sender
        error ReplayLimitExceededException ReplayLimitExceeded 403 sender
        error ResourceNotFoundException ResourceNotFound 404 sender
        error StaleTagException StaleTag 400 sender
        error SubscriptionLimitExceededException SubscriptionLimitExceeded 403 sender
        error TagLimitExceededException TagLimitExceeded 400 sender
        error TagPolicyException TagPolicy 400 sender
        error TopicLimitExceededException TopicLimitExceeded 403 sender
        error ValidationException ValidationException 400 sender
        """
}
