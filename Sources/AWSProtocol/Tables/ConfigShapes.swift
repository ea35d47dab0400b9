// SPDX-License-Identifier: Apache-2.0
// Written by scripts/derive-shapes config: do not edit.

extension ServiceModel {
    static let configTable = """
        service config
        protocol json 1.1
        version 2014-11-12
        signing config
        target StarlingDoveService
        operation DescribeComplianceByConfigRule DescribeComplianceByConfigRuleRequest
         DescribeComplianceByConfigRuleResponse -
        operation DescribeConfigRules DescribeConfigRulesRequest DescribeConfigRulesResponse -
        operation GetComplianceDetailsByConfigRule GetComplianceDetailsByConfigRuleRequest
         GetComplianceDetailsByConfigRuleResponse -
        operation GetComplianceDetailsByResource GetComplianceDetailsByResourceRequest
         GetComplianceDetailsByResourceResponse -
        structure DescribeComplianceByConfigRuleRequest ConfigRuleNames:ConfigRuleNames
         ComplianceTypes:ComplianceTypes NextToken:s
        structure DescribeComplianceByConfigRuleResponse ComplianceByConfigRules:ComplianceByConfigRules
         NextToken:s
        structure DescribeConfigRulesRequest ConfigRuleNames:ConfigRuleNames NextToken:s
         Filters:DescribeConfigRulesFilters
        structure DescribeConfigRulesResponse ConfigRules:ConfigRules NextToken:s
        structure GetComplianceDetailsByConfigRuleRequest ConfigRuleName:s! ComplianceTypes:ComplianceTypes
         Limit:i NextToken:s
        structure GetComplianceDetailsByConfigRuleResponse EvaluationResults:EvaluationResults NextToken:s
        structure GetComplianceDetailsByResourceRequest ResourceType:s ResourceId:s
         ComplianceTypes:ComplianceTypes NextToken:s ResourceEvaluationId:s
        structure GetComplianceDetailsByResourceResponse EvaluationResults:EvaluationResults NextToken:s
        list ConfigRuleNames s member
        list ComplianceTypes s member
        list ComplianceByConfigRules ComplianceByConfigRule member
        structure DescribeConfigRulesFilters EvaluationMode:s
        list ConfigRules ConfigRule member
        list EvaluationResults EvaluationResult member
        structure ComplianceByConfigRule ConfigRuleName:s Compliance:Compliance
        structure ConfigRule ConfigRuleName:s ConfigRuleArn:s ConfigRuleId:s Description:s Scope:Scope
         Source:Source! InputParameters:s MaximumExecutionFrequency:s ConfigRuleState:s CreatedBy:s
         EvaluationModes:EvaluationModes
        structure EvaluationResult EvaluationResultIdentifier:EvaluationResultIdentifier ComplianceType:s
         ResultRecordedTime:t ConfigRuleInvokedTime:t Annotation:s ResultToken:s
        structure Compliance ComplianceType:s ComplianceContributorCount:ComplianceContributorCount
        structure Scope ComplianceResourceTypes:ComplianceResourceTypes TagKey:s TagValue:s
         ComplianceResourceId:s
        structure Source Owner:s! SourceIdentifier:s SourceDetails:SourceDetails
         CustomPolicyDetails:CustomPolicyDetails
        list EvaluationModes EvaluationModeConfiguration member
        structure EvaluationResultIdentifier EvaluationResultQualifier:EvaluationResultQualifier
         OrderingTimestamp:t ResourceEvaluationId:s
        structure ComplianceContributorCount CappedCount:i CapExceeded:b
        list ComplianceResourceTypes s member
        list SourceDetails SourceDetail member
        structure CustomPolicyDetails PolicyRuntime:s! PolicyText:s! EnableDebugLogDelivery:b
        structure EvaluationModeConfiguration Mode:s
        structure EvaluationResultQualifier ConfigRuleName:s ResourceType:s ResourceId:s EvaluationMode:s
        structure SourceDetail EventSource:s MessageType:s MaximumExecutionFrequency:s
        error InvalidNextTokenException InvalidNextTokenException 400 sender
        error InvalidParameterValueException InvalidParameterValueException 400 sender
        error NoSuchConfigRuleException NoSuchConfigRuleException 400 sender
        """
}
