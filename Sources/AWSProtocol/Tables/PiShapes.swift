// SPDX-License-Identifier: Apache-2.0
// Written by scripts/derive-shapes pi: do not edit.

extension ServiceModel {
    static let piTable = """
        service pi
        protocol json 1.1
        version 2018-02-27
        signing pi
        target PerformanceInsightsv20180227
        operation DescribeDimensionKeys DescribeDimensionKeysRequest DescribeDimensionKeysResponse -
        operation GetDimensionKeyDetails GetDimensionKeyDetailsRequest GetDimensionKeyDetailsResponse -
        operation GetResourceMetadata GetResourceMetadataRequest GetResourceMetadataResponse -
        operation GetResourceMetrics GetResourceMetricsRequest GetResourceMetricsResponse -
        operation ListAvailableResourceDimensions ListAvailableResourceDimensionsRequest
         ListAvailableResourceDimensionsResponse -
        operation ListAvailableResourceMetrics ListAvailableResourceMetricsRequest
         ListAvailableResourceMetricsResponse -
        structure DescribeDimensionKeysRequest ServiceType:s! Identifier:s! StartTime:t! EndTime:t!
         Metric:s! PeriodInSeconds:i GroupBy:DimensionGroup! AdditionalMetrics:AdditionalMetricsList
         PartitionBy:DimensionGroup Filter:MetricQueryFilterMap MaxResults:i NextToken:s
        structure DescribeDimensionKeysResponse AlignedStartTime:t AlignedEndTime:t
         PartitionKeys:ResponsePartitionKeyList Keys:DimensionKeyDescriptionList NextToken:s
        structure GetDimensionKeyDetailsRequest ServiceType:s! Identifier:s! Group:s! GroupIdentifier:s!
         RequestedDimensions:RequestedDimensionList
        structure GetDimensionKeyDetailsResponse Dimensions:DimensionKeyDetailList
        structure GetResourceMetadataRequest ServiceType:s! Identifier:s!
        structure GetResourceMetadataResponse Identifier:s Features:FeatureMetadataMap
        structure GetResourceMetricsRequest ServiceType:s! Identifier:s! MetricQueries:MetricQueryList!
         StartTime:t! EndTime:t! PeriodInSeconds:i MaxResults:i NextToken:s PeriodAlignment:s
        structure GetResourceMetricsResponse AlignedStartTime:t AlignedEndTime:t Identifier:s
         MetricList:MetricKeyDataPointsList NextToken:s
        structure ListAvailableResourceDimensionsRequest ServiceType:s! Identifier:s!
         Metrics:DimensionsMetricList! MaxResults:i NextToken:s AuthorizedActions:AuthorizedActionsList
        structure ListAvailableResourceDimensionsResponse MetricDimensions:MetricDimensionsList NextToken:s
        structure ListAvailableResourceMetricsRequest ServiceType:s! Identifier:s!
         MetricTypes:MetricTypeList! NextToken:s MaxResults:i
        structure ListAvailableResourceMetricsResponse Metrics:ResponseResourceMetricList NextToken:s
        structure DimensionGroup Group:s! Dimensions:SanitizedStringList Limit:i
        list AdditionalMetricsList s member
        map MetricQueryFilterMap s s key value
        list ResponsePartitionKeyList ResponsePartitionKey member
        list DimensionKeyDescriptionList DimensionKeyDescription member
        list RequestedDimensionList s member
        list DimensionKeyDetailList DimensionKeyDetail member
        map FeatureMetadataMap s FeatureMetadata key value
        list MetricQueryList MetricQuery member
        list MetricKeyDataPointsList MetricKeyDataPoints member
        list DimensionsMetricList s member
        list AuthorizedActionsList s member
        list MetricDimensionsList MetricDimensionGroups member
        list MetricTypeList s member
        list ResponseResourceMetricList ResponseResourceMetric member
        list SanitizedStringList s member
        structure ResponsePartitionKey Dimensions:DimensionMap!
        structure DimensionKeyDescription Dimensions:DimensionMap Total:d
         AdditionalMetrics:AdditionalMetricsMap Partitions:MetricValuesList
        structure DimensionKeyDetail Value:s Dimension:s Status:s
        structure FeatureMetadata Status:s
        structure MetricQuery Metric:s! GroupBy:DimensionGroup Filter:MetricQueryFilterMap
        structure MetricKeyDataPoints Key:ResponseResourceMetricKey DataPoints:DataPointsList
        structure MetricDimensionGroups Metric:s Groups:DimensionGroupDetailList
        structure ResponseResourceMetric Metric:s Description:s Unit:s
        map DimensionMap s s key value
        map AdditionalMetricsMap s d key value
        list MetricValuesList d member
        structure ResponseResourceMetricKey Metric:s! Dimensions:DimensionMap
        list DataPointsList DataPoint member
        list DimensionGroupDetailList DimensionGroupDetail member
        structure DataPoint Timestamp:t! Value:d!
        structure DimensionGroupDetail Group:s Dimensions:DimensionDetailList
        list DimensionDetailList DimensionDetail member
        structure DimensionDetail Identifier:s
        error InternalServiceError InternalServiceError 400 sender
        error InvalidArgumentException InvalidArgumentException 400 sender
        error NotAuthorizedException NotAuthorizedException 400 sender
        """
}
