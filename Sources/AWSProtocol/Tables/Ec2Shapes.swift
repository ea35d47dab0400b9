// SPDX-License-Identifier: Apache-2.0
// Written by scripts/derive-shapes ec2: do not edit.

extension ServiceModel {
    static let ec2Table = """
        service ec2
        protocol ec2
        version 2016-11-15
        signing ec2
        namespace http://ec2.amazonaws.com/doc/2016-11-15
        operation AuthorizeSecurityGroupEgress AuthorizeSecurityGroupEgressRequest
         AuthorizeSecurityGroupEgressResult -
        operation AuthorizeSecurityGroupIngress AuthorizeSecurityGroupIngressRequest
         AuthorizeSecurityGroupIngressResult -
        operation CreateSecurityGroup CreateSecurityGroupRequest CreateSecurityGroupResult -
        operation CreateSubnet CreateSubnetRequest CreateSubnetResult -
        operation CreateTags CreateTagsRequest - -
        operation CreateVpc CreateVpcRequest CreateVpcResult -
        operation CreateVpcEndpoint CreateVpcEndpointRequest CreateVpcEndpointResult -
        operation DeleteSecurityGroup DeleteSecurityGroupRequest DeleteSecurityGroupResult -
        operation DeleteSubnet DeleteSubnetRequest - -
        operation DeleteTags DeleteTagsRequest - -
        operation DeleteVpc DeleteVpcRequest - -
        operation DeleteVpcEndpoints DeleteVpcEndpointsRequest DeleteVpcEndpointsResult -
        operation DescribeAvailabilityZones DescribeAvailabilityZonesRequest DescribeAvailabilityZonesResult
         -
        operation DescribeNetworkInterfaces DescribeNetworkInterfacesRequest DescribeNetworkInterfacesResult
         -
        operation DescribePrefixLists DescribePrefixListsRequest DescribePrefixListsResult -
        operation DescribeSecurityGroupRules DescribeSecurityGroupRulesRequest
         DescribeSecurityGroupRulesResult -
        operation DescribeSecurityGroups DescribeSecurityGroupsRequest DescribeSecurityGroupsResult -
        operation DescribeSubnets DescribeSubnetsRequest DescribeSubnetsResult -
        operation DescribeTags DescribeTagsRequest DescribeTagsResult -
        operation DescribeVpcAttribute DescribeVpcAttributeRequest DescribeVpcAttributeResult -
        operation DescribeVpcEndpointServices DescribeVpcEndpointServicesRequest
         DescribeVpcEndpointServicesResult -
        operation DescribeVpcEndpoints DescribeVpcEndpointsRequest DescribeVpcEndpointsResult -
        operation DescribeVpcs DescribeVpcsRequest DescribeVpcsResult -
        operation ModifySecurityGroupRules ModifySecurityGroupRulesRequest ModifySecurityGroupRulesResult -
        operation ModifySubnetAttribute ModifySubnetAttributeRequest - -
        operation ModifyVpcAttribute ModifyVpcAttributeRequest - -
        operation ModifyVpcEndpoint ModifyVpcEndpointRequest ModifyVpcEndpointResult -
        operation RevokeSecurityGroupEgress RevokeSecurityGroupEgressRequest RevokeSecurityGroupEgressResult
         -
        operation RevokeSecurityGroupIngress RevokeSecurityGroupIngressRequest
         RevokeSecurityGroupIngressResult -
        operation UpdateSecurityGroupRuleDescriptionsEgress UpdateSecurityGroupRuleDescriptionsEgressRequest
         UpdateSecurityGroupRuleDescriptionsEgressResult -
        operation UpdateSecurityGroupRuleDescriptionsIngress
         UpdateSecurityGroupRuleDescriptionsIngressRequest UpdateSecurityGroupRuleDescriptionsIngressResult
         -
        structure AuthorizeSecurityGroupEgressRequest
         TagSpecifications@TagSpecification:TagSpecificationList DryRun@dryRun:b GroupId@groupId:s!
         SourceSecurityGroupName@sourceSecurityGroupName:s
         SourceSecurityGroupOwnerId@sourceSecurityGroupOwnerId:s IpProtocol@ipProtocol:s FromPort@fromPort:i
         ToPort@toPort:i CidrIp@cidrIp:s IpPermissions@ipPermissions:IpPermissionList
        structure AuthorizeSecurityGroupEgressResult Return@return:b
         SecurityGroupRules@securityGroupRuleSet:SecurityGroupRuleList
        structure AuthorizeSecurityGroupIngressRequest CidrIp:s FromPort:i GroupId:s GroupName:s
         IpPermissions:IpPermissionList IpProtocol:s SourceSecurityGroupName:s SourceSecurityGroupOwnerId:s
         ToPort:i TagSpecifications@TagSpecification:TagSpecificationList DryRun@dryRun:b
        structure AuthorizeSecurityGroupIngressResult Return@return:b
         SecurityGroupRules@securityGroupRuleSet:SecurityGroupRuleList
        structure CreateSecurityGroupRequest Description@GroupDescription:s! GroupName:s! VpcId:s
         TagSpecifications@TagSpecification:TagSpecificationList DryRun@dryRun:b
        structure CreateSecurityGroupResult GroupId@groupId:s Tags@tagSet:TagList
         SecurityGroupArn@securityGroupArn:s
        structure CreateSubnetRequest TagSpecifications@TagSpecification:TagSpecificationList
         AvailabilityZone:s AvailabilityZoneId:s CidrBlock:s Ipv6CidrBlock:s OutpostArn:s VpcId:s!
         Ipv6Native:b Ipv4IpamPoolId:s Ipv4NetmaskLength:i Ipv6IpamPoolId:s Ipv6NetmaskLength:i
         DryRun@dryRun:b
        structure CreateSubnetResult Subnet@subnet:Subnet
        structure CreateTagsRequest DryRun@dryRun:b Resources@ResourceId:ResourceIdList! Tags@Tag:TagList!
        structure CreateVpcRequest CidrBlock:s Ipv6Pool:s Ipv6CidrBlock:s Ipv4IpamPoolId:s
         Ipv4NetmaskLength:i Ipv6IpamPoolId:s Ipv6NetmaskLength:i Ipv6CidrBlockNetworkBorderGroup:s
         VpcEncryptionControl:VpcEncryptionControlConfiguration
         TagSpecifications@TagSpecification:TagSpecificationList DryRun@dryRun:b
         InstanceTenancy@instanceTenancy:s AmazonProvidedIpv6CidrBlock@amazonProvidedIpv6CidrBlock:b
        structure CreateVpcResult Vpc@vpc:Vpc
        structure CreateVpcEndpointRequest DryRun:b VpcEndpointType:s VpcId:s! ServiceName:s
         PolicyDocument:s RouteTableIds@RouteTableId:VpcEndpointRouteTableIdList
         SubnetIds@SubnetId:VpcEndpointSubnetIdList
         SecurityGroupIds@SecurityGroupId:VpcEndpointSecurityGroupIdList IpAddressType:s
         DnsOptions:DnsOptionsSpecification ClientToken:s PrivateDnsEnabled:b
         TagSpecifications@TagSpecification:TagSpecificationList
         SubnetConfigurations@SubnetConfiguration:SubnetConfigurationsList ServiceNetworkArn:s
         ResourceConfigurationArn:s ServiceRegion:s
        structure CreateVpcEndpointResult VpcEndpoint@vpcEndpoint:VpcEndpoint ClientToken@clientToken:s
        structure DeleteSecurityGroupRequest GroupId:s GroupName:s DryRun@dryRun:b
        structure DeleteSecurityGroupResult Return@return:b GroupId@groupId:s
        structure DeleteSubnetRequest SubnetId:s! DryRun@dryRun:b
        structure DeleteTagsRequest DryRun@dryRun:b Resources@resourceId:ResourceIdList! Tags@tag:TagList
        structure DeleteVpcRequest VpcId:s! DryRun@dryRun:b
        structure DeleteVpcEndpointsRequest DryRun:b VpcEndpointIds@VpcEndpointId:VpcEndpointIdList!
        structure DeleteVpcEndpointsResult Unsuccessful@unsuccessful:UnsuccessfulItemSet
        structure DescribeAvailabilityZonesRequest ZoneNames@ZoneName:ZoneNameStringList
         ZoneIds@ZoneId:ZoneIdStringList AllAvailabilityZones:b DryRun@dryRun:b Filters@Filter:FilterList
        structure DescribeAvailabilityZonesResult
         AvailabilityZones@availabilityZoneInfo:AvailabilityZoneList
        structure DescribeNetworkInterfacesRequest NextToken:s MaxResults:i IncludeManagedResources:b
         DryRun@dryRun:b NetworkInterfaceIds@NetworkInterfaceId:NetworkInterfaceIdList
         Filters@filter:FilterList
        structure DescribeNetworkInterfacesResult NetworkInterfaces@networkInterfaceSet:NetworkInterfaceList
         NextToken@nextToken:s
        structure DescribePrefixListsRequest DryRun:b Filters@Filter:FilterList MaxResults:i NextToken:s
         PrefixListIds@PrefixListId:PrefixListResourceIdStringList
        structure DescribePrefixListsResult NextToken@nextToken:s PrefixLists@prefixListSet:PrefixListSet
        structure DescribeSecurityGroupRulesRequest Filters@Filter:FilterList
         SecurityGroupRuleIds@SecurityGroupRuleId:SecurityGroupRuleIdList DryRun:b NextToken:s MaxResults:i
        structure DescribeSecurityGroupRulesResult
         SecurityGroupRules@securityGroupRuleSet:SecurityGroupRuleList NextToken@nextToken:s
        structure DescribeSecurityGroupsRequest GroupIds@GroupId:GroupIdStringList
         GroupNames@GroupName:GroupNameStringList NextToken:s MaxResults:i DryRun@dryRun:b
         Filters@Filter:FilterList
        structure DescribeSecurityGroupsResult NextToken@nextToken:s
         SecurityGroups@securityGroupInfo:SecurityGroupList
        structure DescribeSubnetsRequest Filters@Filter:FilterList SubnetIds@SubnetId:SubnetIdStringList
         NextToken:s MaxResults:i DryRun@dryRun:b
        structure DescribeSubnetsResult NextToken@nextToken:s Subnets@subnetSet:SubnetList
        structure DescribeTagsRequest DryRun@dryRun:b Filters@Filter:FilterList MaxResults@maxResults:i
         NextToken@nextToken:s
        structure DescribeTagsResult NextToken@nextToken:s Tags@tagSet:TagDescriptionList
        structure DescribeVpcAttributeRequest Attribute:s! VpcId:s! DryRun@dryRun:b
        structure DescribeVpcAttributeResult EnableDnsHostnames@enableDnsHostnames:AttributeBooleanValue
         EnableDnsSupport@enableDnsSupport:AttributeBooleanValue
         EnableNetworkAddressUsageMetrics@enableNetworkAddressUsageMetrics:AttributeBooleanValue
         VpcId@vpcId:s
        structure DescribeVpcEndpointServicesRequest DryRun:b ServiceNames@ServiceName:ValueStringList
         Filters@Filter:FilterList MaxResults:i NextToken:s ServiceRegions@ServiceRegion:ValueStringList
        structure DescribeVpcEndpointServicesResult ServiceNames@serviceNameSet:ValueStringList
         ServiceDetails@serviceDetailSet:ServiceDetailSet NextToken@nextToken:s
        structure DescribeVpcEndpointsRequest DryRun:b VpcEndpointIds@VpcEndpointId:VpcEndpointIdList
         Filters@Filter:FilterList MaxResults:i NextToken:s
        structure DescribeVpcEndpointsResult VpcEndpoints@vpcEndpointSet:VpcEndpointSet
         NextToken@nextToken:s
        structure DescribeVpcsRequest Filters@Filter:FilterList VpcIds@VpcId:VpcIdStringList NextToken:s
         MaxResults:i DryRun@dryRun:b
        structure DescribeVpcsResult NextToken@nextToken:s Vpcs@vpcSet:VpcList
        structure ModifySecurityGroupRulesRequest GroupId:s!
         SecurityGroupRules@SecurityGroupRule:SecurityGroupRuleUpdateList! DryRun:b
        structure ModifySecurityGroupRulesResult Return@return:b
        structure ModifySubnetAttributeRequest AssignIpv6AddressOnCreation:AttributeBooleanValue
         MapPublicIpOnLaunch:AttributeBooleanValue SubnetId@subnetId:s!
         MapCustomerOwnedIpOnLaunch:AttributeBooleanValue CustomerOwnedIpv4Pool:s
         EnableDns64:AttributeBooleanValue PrivateDnsHostnameTypeOnLaunch:s
         EnableResourceNameDnsARecordOnLaunch:AttributeBooleanValue
         EnableResourceNameDnsAAAARecordOnLaunch:AttributeBooleanValue EnableLniAtDeviceIndex:i
         DisableLniAtDeviceIndex:AttributeBooleanValue
        structure ModifyVpcAttributeRequest EnableDnsHostnames:AttributeBooleanValue
         EnableDnsSupport:AttributeBooleanValue VpcId@vpcId:s!
         EnableNetworkAddressUsageMetrics:AttributeBooleanValue
        structure ModifyVpcEndpointRequest DryRun:b VpcEndpointId:s! ResetPolicy:b PolicyDocument:s
         AddRouteTableIds@AddRouteTableId:VpcEndpointRouteTableIdList
         RemoveRouteTableIds@RemoveRouteTableId:VpcEndpointRouteTableIdList
         AddSubnetIds@AddSubnetId:VpcEndpointSubnetIdList
         RemoveSubnetIds@RemoveSubnetId:VpcEndpointSubnetIdList
         AddSecurityGroupIds@AddSecurityGroupId:VpcEndpointSecurityGroupIdList
         RemoveSecurityGroupIds@RemoveSecurityGroupId:VpcEndpointSecurityGroupIdList IpAddressType:s
         DnsOptions:DnsOptionsSpecification PrivateDnsEnabled:b
         SubnetConfigurations@SubnetConfiguration:SubnetConfigurationsList
        structure ModifyVpcEndpointResult Return@return:b
        structure RevokeSecurityGroupEgressRequest
         SecurityGroupRuleIds@SecurityGroupRuleId:SecurityGroupRuleIdList DryRun@dryRun:b GroupId@groupId:s!
         SourceSecurityGroupName@sourceSecurityGroupName:s
         SourceSecurityGroupOwnerId@sourceSecurityGroupOwnerId:s IpProtocol@ipProtocol:s FromPort@fromPort:i
         ToPort@toPort:i CidrIp@cidrIp:s IpPermissions@ipPermissions:IpPermissionList
        structure RevokeSecurityGroupEgressResult Return@return:b
         UnknownIpPermissions@unknownIpPermissionSet:IpPermissionList
         RevokedSecurityGroupRules@revokedSecurityGroupRuleSet:RevokedSecurityGroupRuleList
        structure RevokeSecurityGroupIngressRequest CidrIp:s FromPort:i GroupId:s GroupName:s
         IpPermissions:IpPermissionList IpProtocol:s SourceSecurityGroupName:s SourceSecurityGroupOwnerId:s
         ToPort:i SecurityGroupRuleIds@SecurityGroupRuleId:SecurityGroupRuleIdList DryRun@dryRun:b
        structure RevokeSecurityGroupIngressResult Return@return:b
         UnknownIpPermissions@unknownIpPermissionSet:IpPermissionList
         RevokedSecurityGroupRules@revokedSecurityGroupRuleSet:RevokedSecurityGroupRuleList
        structure UpdateSecurityGroupRuleDescriptionsEgressRequest DryRun:b GroupId:s GroupName:s
         IpPermissions:IpPermissionList
         SecurityGroupRuleDescriptions@SecurityGroupRuleDescription:SecurityGroupRuleDescriptionList
        structure UpdateSecurityGroupRuleDescriptionsEgressResult Return@return:b
        structure UpdateSecurityGroupRuleDescriptionsIngressRequest DryRun:b GroupId:s GroupName:s
         IpPermissions:IpPermissionList
         SecurityGroupRuleDescriptions@SecurityGroupRuleDescription:SecurityGroupRuleDescriptionList
        structure UpdateSecurityGroupRuleDescriptionsIngressResult Return@return:b
        list TagSpecificationList TagSpecification item
        list IpPermissionList IpPermission item
        list SecurityGroupRuleList SecurityGroupRule item
        list TagList Tag item
        structure Subnet AvailabilityZoneId@availabilityZoneId:s
         EnableLniAtDeviceIndex@enableLniAtDeviceIndex:i
         MapCustomerOwnedIpOnLaunch@mapCustomerOwnedIpOnLaunch:b
         CustomerOwnedIpv4Pool@customerOwnedIpv4Pool:s OwnerId@ownerId:s
         AssignIpv6AddressOnCreation@assignIpv6AddressOnCreation:b
         Ipv6CidrBlockAssociationSet@ipv6CidrBlockAssociationSet:SubnetIpv6CidrBlockAssociationSet
         Tags@tagSet:TagList SubnetArn@subnetArn:s OutpostArn@outpostArn:s EnableDns64@enableDns64:b
         Ipv6Native@ipv6Native:b
         PrivateDnsNameOptionsOnLaunch@privateDnsNameOptionsOnLaunch:PrivateDnsNameOptionsOnLaunch
         BlockPublicAccessStates@blockPublicAccessStates:BlockPublicAccessStates Type@type:s
         SubnetId@subnetId:s State@state:s VpcId@vpcId:s CidrBlock@cidrBlock:s
         AvailableIpAddressCount@availableIpAddressCount:i AvailabilityZone@availabilityZone:s
         DefaultForAz@defaultForAz:b MapPublicIpOnLaunch@mapPublicIpOnLaunch:b
        list ResourceIdList s member
        structure VpcEncryptionControlConfiguration Mode:s! InternetGatewayExclusion:s
         EgressOnlyInternetGatewayExclusion:s NatGatewayExclusion:s VirtualPrivateGatewayExclusion:s
         VpcPeeringExclusion:s LambdaExclusion:s VpcLatticeExclusion:s ElasticFileSystemExclusion:s
        structure Vpc OwnerId@ownerId:s InstanceTenancy@instanceTenancy:s
         Ipv6CidrBlockAssociationSet@ipv6CidrBlockAssociationSet:VpcIpv6CidrBlockAssociationSet
         CidrBlockAssociationSet@cidrBlockAssociationSet:VpcCidrBlockAssociationSet IsDefault@isDefault:b
         EncryptionControl@encryptionControl:VpcEncryptionControl Tags@tagSet:TagList
         BlockPublicAccessStates@blockPublicAccessStates:BlockPublicAccessStates VpcId@vpcId:s State@state:s
         CidrBlock@cidrBlock:s DhcpOptionsId@dhcpOptionsId:s
        list VpcEndpointRouteTableIdList s item
        list VpcEndpointSubnetIdList s item
        list VpcEndpointSecurityGroupIdList s item
        structure DnsOptionsSpecification DnsRecordIpType:s PrivateDnsOnlyForInboundResolverEndpoint:b
         PrivateDnsPreference:s
         PrivateDnsSpecifiedDomains@PrivateDnsSpecifiedDomain:PrivateDnsSpecifiedDomainSet
        list SubnetConfigurationsList SubnetConfiguration item
        structure VpcEndpoint VpcEndpointId@vpcEndpointId:s VpcEndpointType@vpcEndpointType:s VpcId@vpcId:s
         ServiceName@serviceName:s State@state:s PolicyDocument@policyDocument:s
         RouteTableIds@routeTableIdSet:ValueStringList SubnetIds@subnetIdSet:ValueStringList
         Groups@groupSet:GroupIdentifierSet IpAddressType@ipAddressType:s DnsOptions@dnsOptions:DnsOptions
         PrivateDnsEnabled@privateDnsEnabled:b RequesterManaged@requesterManaged:b
         NetworkInterfaceIds@networkInterfaceIdSet:ValueStringList DnsEntries@dnsEntrySet:DnsEntrySet
         CreationTimestamp@creationTimestamp:t Tags@tagSet:TagList OwnerId@ownerId:s
         LastError@lastError:LastError Ipv4Prefixes@ipv4PrefixSet:SubnetIpPrefixesList
         Ipv6Prefixes@ipv6PrefixSet:SubnetIpPrefixesList FailureReason@failureReason:s
         ServiceNetworkArn@serviceNetworkArn:s ResourceConfigurationArn@resourceConfigurationArn:s
         ServiceRegion@serviceRegion:s
        list VpcEndpointIdList s item
        list UnsuccessfulItemSet UnsuccessfulItem item
        list ZoneNameStringList s ZoneName
        list ZoneIdStringList s ZoneId
        list FilterList Filter Filter
        list AvailabilityZoneList AvailabilityZone item
        list NetworkInterfaceIdList s item
        list NetworkInterfaceList NetworkInterface item
        list PrefixListResourceIdStringList s item
        list PrefixListSet PrefixList item
        list SecurityGroupRuleIdList s item
        list GroupIdStringList s groupId
        list GroupNameStringList s GroupName
        list SecurityGroupList SecurityGroup item
        list SubnetIdStringList s SubnetId
        list SubnetList Subnet item
        list TagDescriptionList TagDescription item
        structure AttributeBooleanValue Value@value:b
        list ValueStringList s item
        list ServiceDetailSet ServiceDetail item
        list VpcEndpointSet VpcEndpoint item
        list VpcIdStringList s VpcId
        list VpcList Vpc item
        list SecurityGroupRuleUpdateList SecurityGroupRuleUpdate item
        list RevokedSecurityGroupRuleList RevokedSecurityGroupRule item
        list SecurityGroupRuleDescriptionList SecurityGroupRuleDescription item
        structure TagSpecification ResourceType@resourceType:s Tags@Tag:TagList
        structure IpPermission IpProtocol@ipProtocol:s FromPort@fromPort:i ToPort@toPort:i
         UserIdGroupPairs@groups:UserIdGroupPairList IpRanges@ipRanges:IpRangeList
         Ipv6Ranges@ipv6Ranges:Ipv6RangeList PrefixListIds@prefixListIds:PrefixListIdList
        structure SecurityGroupRule SecurityGroupRuleId@securityGroupRuleId:s GroupId@groupId:s
         GroupOwnerId@groupOwnerId:s IsEgress@isEgress:b IpProtocol@ipProtocol:s FromPort@fromPort:i
         ToPort@toPort:i CidrIpv4@cidrIpv4:s CidrIpv6@cidrIpv6:s PrefixListId@prefixListId:s
         ReferencedGroupInfo@referencedGroupInfo:ReferencedSecurityGroup Description@description:s
         Tags@tagSet:TagList SecurityGroupRuleArn@securityGroupRuleArn:s
        structure Tag Key@key:s Value@value:s
        list SubnetIpv6CidrBlockAssociationSet SubnetIpv6CidrBlockAssociation item
        structure PrivateDnsNameOptionsOnLaunch HostnameType@hostnameType:s
         EnableResourceNameDnsARecord@enableResourceNameDnsARecord:b
         EnableResourceNameDnsAAAARecord@enableResourceNameDnsAAAARecord:b
        structure BlockPublicAccessStates InternetGatewayBlockMode@internetGatewayBlockMode:s
        list VpcIpv6CidrBlockAssociationSet VpcIpv6CidrBlockAssociation item
        list VpcCidrBlockAssociationSet VpcCidrBlockAssociation item
        structure VpcEncryptionControl VpcId@vpcId:s VpcEncryptionControlId@vpcEncryptionControlId:s
         Mode@mode:s State@state:s StateMessage@stateMessage:s
         ResourceExclusions@resourceExclusions:VpcEncryptionControlExclusions Tags@tagSet:TagList
        list PrivateDnsSpecifiedDomainSet s item
        structure SubnetConfiguration SubnetId:s Ipv4:s Ipv6:s
        list GroupIdentifierSet SecurityGroupIdentifier item
        structure DnsOptions DnsRecordIpType@dnsRecordIpType:s
         PrivateDnsOnlyForInboundResolverEndpoint@privateDnsOnlyForInboundResolverEndpoint:b
         PrivateDnsPreference@privateDnsPreference:s
         PrivateDnsSpecifiedDomains@privateDnsSpecifiedDomainSet:PrivateDnsSpecifiedDomainSet
        list DnsEntrySet DnsEntry item
        structure LastError Message@message:s Code@code:s
        list SubnetIpPrefixesList SubnetIpPrefixes item
        structure UnsuccessfulItem Error@error:UnsuccessfulItemError ResourceId@resourceId:s
        structure Filter Name:s Values@Value:ValueStringList
        structure AvailabilityZone OptInStatus@optInStatus:s Messages@messageSet:AvailabilityZoneMessageList
         RegionName@regionName:s ZoneName@zoneName:s ZoneId@zoneId:s GroupName@groupName:s
         NetworkBorderGroup@networkBorderGroup:s ZoneType@zoneType:s ParentZoneName@parentZoneName:s
         ParentZoneId@parentZoneId:s GroupLongName@groupLongName:s
         Geography@geographySet:AvailabilityZoneGeographyList
         SubGeography@subGeographySet:AvailabilityZoneSubGeographyList State@zoneState:s
        structure NetworkInterface Association@association:NetworkInterfaceAssociation
         Attachment@attachment:NetworkInterfaceAttachment AvailabilityZone@availabilityZone:s
         ConnectionTrackingConfiguration@connectionTrackingConfiguration:ConnectionTrackingConfiguration
         Description@description:s Groups@groupSet:GroupIdentifierList InterfaceType@interfaceType:s
         Ipv6Addresses@ipv6AddressesSet:NetworkInterfaceIpv6AddressesList MacAddress@macAddress:s
         NetworkInterfaceId@networkInterfaceId:s OutpostArn@outpostArn:s OwnerId@ownerId:s
         PrivateDnsName@privateDnsName:s PublicDnsName@publicDnsName:s
         PublicIpDnsNameOptions@publicIpDnsNameOptions:PublicIpDnsNameOptions
         PrivateIpAddress@privateIpAddress:s
         PrivateIpAddresses@privateIpAddressesSet:NetworkInterfacePrivateIpAddressList
         Ipv4Prefixes@ipv4PrefixSet:Ipv4PrefixesList Ipv6Prefixes@ipv6PrefixSet:Ipv6PrefixesList
         RequesterId@requesterId:s RequesterManaged@requesterManaged:b SourceDestCheck@sourceDestCheck:b
         Status@status:s SubnetId@subnetId:s TagSet@tagSet:TagList VpcId@vpcId:s
         DenyAllIgwTraffic@denyAllIgwTraffic:b Ipv6Native@ipv6Native:b Ipv6Address@ipv6Address:s
         Operator@operator:OperatorResponse AssociatedSubnets@associatedSubnetSet:AssociatedSubnetList
         AvailabilityZoneId@availabilityZoneId:s
        structure PrefixList Cidrs@cidrSet:ValueStringList PrefixListId@prefixListId:s
         PrefixListName@prefixListName:s
        structure SecurityGroup GroupId@groupId:s IpPermissionsEgress@ipPermissionsEgress:IpPermissionList
         Tags@tagSet:TagList VpcId@vpcId:s SecurityGroupArn@securityGroupArn:s OwnerId@ownerId:s
         GroupName@groupName:s Description@groupDescription:s IpPermissions@ipPermissions:IpPermissionList
        structure TagDescription Key@key:s ResourceId@resourceId:s ResourceType@resourceType:s Value@value:s
        structure ServiceDetail ServiceName@serviceName:s ServiceId@serviceId:s
         ServiceType@serviceType:ServiceTypeDetailSet ServiceRegion@serviceRegion:s
         AvailabilityZoneIds@availabilityZoneIdSet:ValueStringList
         AvailabilityZones@availabilityZoneSet:ValueStringList Owner@owner:s
         BaseEndpointDnsNames@baseEndpointDnsNameSet:ValueStringList PrivateDnsName@privateDnsName:s
         PrivateDnsNames@privateDnsNameSet:PrivateDnsDetailsSet
         VpcEndpointPolicySupported@vpcEndpointPolicySupported:b AcceptanceRequired@acceptanceRequired:b
         ManagesVpcEndpoints@managesVpcEndpoints:b PayerResponsibility@payerResponsibility:s
         Tags@tagSet:TagList PrivateDnsNameVerificationState@privateDnsNameVerificationState:s
         SupportedIpAddressTypes@supportedIpAddressTypeSet:SupportedIpAddressTypes
        structure SecurityGroupRuleUpdate SecurityGroupRuleId:s! SecurityGroupRule:SecurityGroupRuleRequest
        structure RevokedSecurityGroupRule SecurityGroupRuleId@securityGroupRuleId:s GroupId@groupId:s
         IsEgress@isEgress:b IpProtocol@ipProtocol:s FromPort@fromPort:i ToPort@toPort:i CidrIpv4@cidrIpv4:s
         CidrIpv6@cidrIpv6:s PrefixListId@prefixListId:s ReferencedGroupId@referencedGroupId:s
         Description@description:s
        structure SecurityGroupRuleDescription SecurityGroupRuleId:s Description:s
        list UserIdGroupPairList UserIdGroupPair item
        list IpRangeList IpRange item
        list Ipv6RangeList Ipv6Range item
        list PrefixListIdList PrefixListId item
        structure ReferencedSecurityGroup GroupId@groupId:s PeeringStatus@peeringStatus:s UserId@userId:s
         VpcId@vpcId:s VpcPeeringConnectionId@vpcPeeringConnectionId:s
        structure SubnetIpv6CidrBlockAssociation AssociationId@associationId:s Ipv6CidrBlock@ipv6CidrBlock:s
         Ipv6CidrBlockState@ipv6CidrBlockState:SubnetCidrBlockState
         Ipv6AddressAttribute@ipv6AddressAttribute:s IpSource@ipSource:s
        structure VpcIpv6CidrBlockAssociation AssociationId@associationId:s Ipv6CidrBlock@ipv6CidrBlock:s
         Ipv6CidrBlockState@ipv6CidrBlockState:VpcCidrBlockState NetworkBorderGroup@networkBorderGroup:s
         Ipv6Pool@ipv6Pool:s Ipv6AddressAttribute@ipv6AddressAttribute:s IpSource@ipSource:s
        structure VpcCidrBlockAssociation AssociationId@associationId:s CidrBlock@cidrBlock:s
         CidrBlockState@cidrBlockState:VpcCidrBlockState
        structure VpcEncryptionControlExclusions
         InternetGateway@internetGateway:VpcEncryptionControlExclusion
         EgressOnlyInternetGateway@egressOnlyInternetGateway:VpcEncryptionControlExclusion
         NatGateway@natGateway:VpcEncryptionControlExclusion
         VirtualPrivateGateway@virtualPrivateGateway:VpcEncryptionControlExclusion
         VpcPeering@vpcPeering:VpcEncryptionControlExclusion Lambda@lambda:VpcEncryptionControlExclusion
         VpcLattice@vpcLattice:VpcEncryptionControlExclusion
         ElasticFileSystem@elasticFileSystem:VpcEncryptionControlExclusion
        structure SecurityGroupIdentifier GroupId@groupId:s GroupName@groupName:s
        structure DnsEntry DnsName@dnsName:s HostedZoneId@hostedZoneId:s
        structure SubnetIpPrefixes SubnetId@subnetId:s IpPrefixes@ipPrefixSet:ValueStringList
        structure UnsuccessfulItemError Code@code:s Message@message:s
        list AvailabilityZoneMessageList AvailabilityZoneMessage item
        list AvailabilityZoneGeographyList AvailabilityZoneGeography item
        list AvailabilityZoneSubGeographyList AvailabilityZoneSubGeography item
        structure NetworkInterfaceAssociation AllocationId@allocationId:s AssociationId@associationId:s
         IpOwnerId@ipOwnerId:s PublicDnsName@publicDnsName:s PublicIp@publicIp:s
         CustomerOwnedIp@customerOwnedIp:s CarrierIp@carrierIp:s
        structure NetworkInterfaceAttachment AttachTime@attachTime:t AttachmentId@attachmentId:s
         DeleteOnTermination@deleteOnTermination:b DeviceIndex@deviceIndex:i
         NetworkCardIndex@networkCardIndex:i InstanceId@instanceId:s InstanceOwnerId@instanceOwnerId:s
         Status@status:s EnaSrdSpecification@enaSrdSpecification:AttachmentEnaSrdSpecification
         EnaQueueCount@enaQueueCount:i
        structure ConnectionTrackingConfiguration TcpEstablishedTimeout@tcpEstablishedTimeout:i
         UdpStreamTimeout@udpStreamTimeout:i UdpTimeout@udpTimeout:i
        list GroupIdentifierList GroupIdentifier item
        list NetworkInterfaceIpv6AddressesList NetworkInterfaceIpv6Address item
        structure PublicIpDnsNameOptions DnsHostnameType@dnsHostnameType:s
         PublicIpv4DnsName@publicIpv4DnsName:s PublicIpv6DnsName@publicIpv6DnsName:s
         PublicDualStackDnsName@publicDualStackDnsName:s
        list NetworkInterfacePrivateIpAddressList NetworkInterfacePrivateIpAddress item
        list Ipv4PrefixesList Ipv4PrefixSpecification item
        list Ipv6PrefixesList Ipv6PrefixSpecification item
        structure OperatorResponse Managed@managed:b Principal@principal:s HiddenByDefault@hiddenByDefault:b
        list AssociatedSubnetList s item
        list ServiceTypeDetailSet ServiceTypeDetail item
        list PrivateDnsDetailsSet PrivateDnsDetails item
        list SupportedIpAddressTypes s item
        structure SecurityGroupRuleRequest IpProtocol:s FromPort:i ToPort:i CidrIpv4:s CidrIpv6:s
         PrefixListId:s ReferencedGroupId:s Description:s
        structure UserIdGroupPair Description@description:s UserId@userId:s GroupName@groupName:s
         GroupId@groupId:s VpcId@vpcId:s VpcPeeringConnectionId@vpcPeeringConnectionId:s
         PeeringStatus@peeringStatus:s
        structure IpRange Description@description:s CidrIp@cidrIp:s
        structure Ipv6Range Description@description:s CidrIpv6@cidrIpv6:s
        structure PrefixListId Description@description:s PrefixListId@prefixListId:s
        structure SubnetCidrBlockState State@state:s StatusMessage@statusMessage:s
        structure VpcCidrBlockState State@state:s StatusMessage@statusMessage:s
        structure VpcEncryptionControlExclusion State@state:s StateMessage@stateMessage:s
        structure AvailabilityZoneMessage Message@message:s
        structure AvailabilityZoneGeography Name@name:s
        structure AvailabilityZoneSubGeography Name@name:s
        structure AttachmentEnaSrdSpecification EnaSrdEnabled@enaSrdEnabled:b
         EnaSrdUdpSpecification@enaSrdUdpSpecification:AttachmentEnaSrdUdpSpecification
        structure GroupIdentifier GroupId@groupId:s GroupName@groupName:s
        structure NetworkInterfaceIpv6Address Ipv6Address@ipv6Address:s
         PublicIpv6DnsName@publicIpv6DnsName:s IsPrimaryIpv6@isPrimaryIpv6:b
        structure NetworkInterfacePrivateIpAddress Association@association:NetworkInterfaceAssociation
         Primary@primary:b PrivateDnsName@privateDnsName:s PrivateIpAddress@privateIpAddress:s
        structure Ipv4PrefixSpecification Ipv4Prefix@ipv4Prefix:s
        structure Ipv6PrefixSpecification Ipv6Prefix@ipv6Prefix:s
        structure ServiceTypeDetail ServiceType@serviceType:s
        structure PrivateDnsDetails PrivateDnsName@privateDnsName:s
        structure AttachmentEnaSrdUdpSpecification EnaSrdUdpEnabled@enaSrdUdpEnabled:b
        """
}
