// SPDX-License-Identifier: Apache-2.0
// Written by scripts/derive-shapes application-autoscaling: do not edit.

extension ServiceModel {
    static let applicationAutoscalingTable = """
        service application-autoscaling
        protocol json 1.1
        version 2016-02-06
        signing application-autoscaling
        target AnyScaleFrontendService
        operation DeleteScalingPolicy DeleteScalingPolicyRequest DeleteScalingPolicyResponse -
        operation DeregisterScalableTarget DeregisterScalableTargetRequest DeregisterScalableTargetResponse
         -
        operation DescribeScalableTargets DescribeScalableTargetsRequest DescribeScalableTargetsResponse -
        operation DescribeScalingActivities DescribeScalingActivitiesRequest
         DescribeScalingActivitiesResponse -
        operation DescribeScalingPolicies DescribeScalingPoliciesRequest DescribeScalingPoliciesResponse -
        operation ListTagsForResource ListTagsForResourceRequest ListTagsForResourceResponse -
        operation PutScalingPolicy PutScalingPolicyRequest PutScalingPolicyResponse -
        operation RegisterScalableTarget RegisterScalableTargetRequest RegisterScalableTargetResponse -
        operation TagResource TagResourceRequest TagResourceResponse -
        operation UntagResource UntagResourceRequest UntagResourceResponse -
        structure DeleteScalingPolicyRequest PolicyName:s! ServiceNamespace:s! ResourceId:s!
         ScalableDimension:s!
        structure DeleteScalingPolicyResponse
        structure DeregisterScalableTargetRequest ServiceNamespace:s! ResourceId:s! ScalableDimension:s!
        structure DeregisterScalableTargetResponse
        structure DescribeScalableTargetsRequest ServiceNamespace:s! ResourceIds:ResourceIdsMaxLen1600
         ScalableDimension:s MaxResults:i NextToken:s
        structure DescribeScalableTargetsResponse ScalableTargets:ScalableTargets NextToken:s
        structure DescribeScalingActivitiesRequest ServiceNamespace:s! ResourceId:s ScalableDimension:s
         MaxResults:i NextToken:s IncludeNotScaledActivities:b
        structure DescribeScalingActivitiesResponse ScalingActivities:ScalingActivities NextToken:s
        structure DescribeScalingPoliciesRequest PolicyNames:ResourceIdsMaxLen1600 ServiceNamespace:s!
         ResourceId:s ScalableDimension:s MaxResults:i NextToken:s
        structure DescribeScalingPoliciesResponse ScalingPolicies:ScalingPolicies NextToken:s
        structure ListTagsForResourceRequest ResourceARN:s!
        structure ListTagsForResourceResponse Tags:TagMap
        structure PutScalingPolicyRequest PolicyName:s! ServiceNamespace:s! ResourceId:s!
         ScalableDimension:s! PolicyType:s StepScalingPolicyConfiguration:StepScalingPolicyConfiguration
         TargetTrackingScalingPolicyConfiguration:TargetTrackingScalingPolicyConfiguration
         PredictiveScalingPolicyConfiguration:PredictiveScalingPolicyConfiguration
        structure PutScalingPolicyResponse PolicyARN:s! Alarms:Alarms
        structure RegisterScalableTargetRequest ServiceNamespace:s! ResourceId:s! ScalableDimension:s!
         MinCapacity:i MaxCapacity:i RoleARN:s SuspendedState:SuspendedState Tags:TagMap
        structure RegisterScalableTargetResponse ScalableTargetARN:s
        structure TagResourceRequest ResourceARN:s! Tags:TagMap!
        structure TagResourceResponse
        structure UntagResourceRequest ResourceARN:s! TagKeys:TagKeyList!
        structure UntagResourceResponse
        list ResourceIdsMaxLen1600 s member
        list ScalableTargets ScalableTarget member
        list ScalingActivities ScalingActivity member
        list ScalingPolicies ScalingPolicy member
        map TagMap s s key value
        structure StepScalingPolicyConfiguration AdjustmentType:s StepAdjustments:StepAdjustments
         MinAdjustmentMagnitude:i Cooldown:i MetricAggregationType:s
        structure TargetTrackingScalingPolicyConfiguration TargetValue:d!
         PredefinedMetricSpecification:PredefinedMetricSpecification
         CustomizedMetricSpecification:CustomizedMetricSpecification ScaleOutCooldown:i ScaleInCooldown:i
         DisableScaleIn:b
        structure PredictiveScalingPolicyConfiguration
         MetricSpecifications:PredictiveScalingMetricSpecifications! Mode:s SchedulingBufferTime:i
         MaxCapacityBreachBehavior:s MaxCapacityBuffer:i
        list Alarms Alarm member
        structure SuspendedState DynamicScalingInSuspended:b DynamicScalingOutSuspended:b
         ScheduledScalingSuspended:b
        list TagKeyList s member
        structure ScalableTarget ServiceNamespace:s! ResourceId:s! ScalableDimension:s! MinCapacity:i!
         MaxCapacity:i! PredictedCapacity:i RoleARN:s! CreationTime:t! SuspendedState:SuspendedState
         ScalableTargetARN:s
        structure ScalingActivity ActivityId:s! ServiceNamespace:s! ResourceId:s! ScalableDimension:s!
         Description:s! Cause:s! StartTime:t! EndTime:t StatusCode:s! StatusMessage:s Details:s
         NotScaledReasons:NotScaledReasons
        structure ScalingPolicy PolicyARN:s! PolicyName:s! ServiceNamespace:s! ResourceId:s!
         ScalableDimension:s! PolicyType:s! StepScalingPolicyConfiguration:StepScalingPolicyConfiguration
         TargetTrackingScalingPolicyConfiguration:TargetTrackingScalingPolicyConfiguration
         PredictiveScalingPolicyConfiguration:PredictiveScalingPolicyConfiguration Alarms:Alarms
         CreationTime:t!
        list StepAdjustments StepAdjustment member
        structure PredefinedMetricSpecification PredefinedMetricType:s! ResourceLabel:s
        structure CustomizedMetricSpecification MetricName:s Namespace:s Dimensions:MetricDimensions
         Statistic:s Unit:s Metrics:TargetTrackingMetricDataQueries
        list PredictiveScalingMetricSpecifications PredictiveScalingMetricSpecification member
        structure Alarm AlarmName:s! AlarmARN:s!
        list NotScaledReasons NotScaledReason member
        structure StepAdjustment MetricIntervalLowerBound:d MetricIntervalUpperBound:d ScalingAdjustment:i!
        list MetricDimensions MetricDimension member
        list TargetTrackingMetricDataQueries TargetTrackingMetricDataQuery member
        structure PredictiveScalingMetricSpecification TargetValue:d!
         PredefinedMetricPairSpecification:PredictiveScalingPredefinedMetricPairSpecification
         PredefinedScalingMetricSpecification:PredictiveScalingPredefinedScalingMetricSpecification
         PredefinedLoadMetricSpecification:PredictiveScalingPredefinedLoadMetricSpecification
         CustomizedScalingMetricSpecification:PredictiveScalingCustomizedMetricSpecification
         CustomizedLoadMetricSpecification:PredictiveScalingCustomizedMetricSpecification
         CustomizedCapacityMetricSpecification:PredictiveScalingCustomizedMetricSpecification
        structure NotScaledReason Code:s! MaxCapacity:i MinCapacity:i CurrentCapacity:i
        structure MetricDimension Name:s! Value:s!
        structure TargetTrackingMetricDataQuery Expression:s Id:s! Label:s
         MetricStat:TargetTrackingMetricStat ReturnData:b
        structure PredictiveScalingPredefinedMetricPairSpecification PredefinedMetricType:s! ResourceLabel:s
        structure PredictiveScalingPredefinedScalingMetricSpecification PredefinedMetricType:s!
         ResourceLabel:s
        structure PredictiveScalingPredefinedLoadMetricSpecification PredefinedMetricType:s! ResourceLabel:s
        structure PredictiveScalingCustomizedMetricSpecification
         MetricDataQueries:PredictiveScalingMetricDataQueries!
        structure TargetTrackingMetricStat Metric:TargetTrackingMetric! Stat:s! Unit:s
        list PredictiveScalingMetricDataQueries PredictiveScalingMetricDataQuery member
        structure TargetTrackingMetric Dimensions:TargetTrackingMetricDimensions MetricName:s Namespace:s
        structure PredictiveScalingMetricDataQuery Id:s! Expression:s MetricStat:PredictiveScalingMetricStat
         Label:s ReturnData:b
        list TargetTrackingMetricDimensions TargetTrackingMetricDimension member
        structure PredictiveScalingMetricStat Metric:PredictiveScalingMetric! Stat:s! Unit:s
        structure TargetTrackingMetricDimension Name:s! Value:s!
        structure PredictiveScalingMetric Dimensions:PredictiveScalingMetricDimensions MetricName:s
         Namespace:s
        list PredictiveScalingMetricDimensions PredictiveScalingMetricDimension member
        structure PredictiveScalingMetricDimension Name:s! Value:s!
        error ConcurrentUpdateException ConcurrentUpdateException 400 sender
        error FailedResourceAccessException FailedResourceAccessException 400 sender
        error InternalServiceException InternalServiceException 400 sender
        error InvalidNextTokenException InvalidNextTokenException 400 sender
        error LimitExceededException LimitExceededException 400 sender
        error ObjectNotFoundException ObjectNotFoundException 400 sender
        error ResourceNotFoundException ResourceNotFoundException 400 sender
        error TooManyTagsException TooManyTagsException 400 sender
        error ValidationException ValidationException 400 sender
        """
}
