//go:build !client

package source

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

const (
	// azureAssetTag tells Azure from other Hyper-V hosts.
	azureAssetTag = "7783-7084-3265-9085-8269-3286-77"
	azureInstance = "instance?api-version=2021-02-01"
	// azureLoadBalancer is the only document that has a public address of the Standard SKU.
	azureLoadBalancer = "loadbalancer?api-version=2020-10-01"
)

// azureTemporary are the statuses of Azure's services while they start or are being updated.
func azureTemporary(path string) []int {
	if path == azureLoadBalancer { // a VM without a public address has no such document
		return []int{http.StatusGone}
	}
	return []int{http.StatusNotFound, http.StatusGone}
}

func (h Host) readAzure(s *session, d *Data) {
	compute := s.tree(azureInstance).Get("compute")
	if s.err != nil {
		return
	}
	profile := compute.Get("osProfile")
	d.Hostname = profile.Get("computerName").Value()
	for _, key := range children(compute.Get("publicKeys")) {
		// Azure keeps the line breaks of a key that was pasted with some.
		d.Keys = append(d.Keys, strings.NewReplacer("\r", "", "\n", "").Replace(key.Get("keyData").Value()))
	}
	h.readAzureConfig(s, d, compute)
	// An account alone is no config: nobody could log in to it.
	usable := len(d.Keys) > 0 || len(d.Config) > 0
	if admin := profile.Get("adminUsername").Value(); usable && admin != "" && admin != config.DefaultUser {
		d.Vendor = []byte("#cloud-config\nuser: " + strconv.Quote(admin) + "\n")
	}
}

// readAzureConfig prefers user data, which the metadata service has, to custom data, which is on
// a disc that Azure attaches until the VM has reported that it is provisioned.
func (h Host) readAzureConfig(s *session, d *Data, compute *document.Node) {
	d.Config, s.err = fromBase64("Azure's user data", compute.Get("userData").Value())
	if s.err != nil || len(d.Config) > 0 || h.AzureDisc == nil {
		return
	}
	d.Name = "azure/custom-data"
	text, err := h.AzureDisc(s.ctx)
	switch {
	case err != nil:
		s.err = err
	case text == nil:
		d.Warnings = append(d.Warnings, "Azure has attached no provisioning disc, so there is no custom data; user data lasts beyond the first boot")
	default:
		d.Config, s.err = customData(text)
	}
}

func customData(text []byte) ([]byte, error) {
	var environment struct {
		CustomData string `xml:"ProvisioningSection>LinuxProvisioningConfigurationSet>CustomData"`
	}
	if err := xml.Unmarshal(text, &environment); err != nil {
		return nil, fmt.Errorf("cannot read Azure's ovf-env.xml: %w", err)
	}
	return fromBase64("Azure's custom data", environment.CustomData)
}

func azureAttributes(s *session) attributes {
	root := s.tree(azureInstance)
	address := first(first(root.Get("network").Get("interface")).Get("ipv4").Get("ipAddress"))
	return attributes{
		"VMSIZE":       root.Get("compute").Get("vmSize").Value,
		"IPV4_DYNAMIC": address.Get("privateIpAddress").Value,
		"IPV4_VIRTUAL": func() string { return azurePublicAddress(s, address) },
	}
}

// azurePublicAddress returns the VM's own address, and never the front end of a load balancer's rule.
func azurePublicAddress(s *session, address *document.Node) string {
	if basic := address.Get("publicIpAddress").Value(); basic != "" {
		return basic
	}
	for _, entry := range children(s.tree(azureLoadBalancer).Get("loadbalancer").Get("publicIpAddresses")) {
		if entry.Get("privateIpAddress").Value() == address.Get("privateIpAddress").Value() {
			return entry.Get("frontendIpAddress").Value()
		}
	}
	return ""
}

// azureHealth is the report of the WireServer's protocol, version 2012-11-30.
type azureHealth struct {
	XMLName     xml.Name      `xml:"Health"`
	Incarnation string        `xml:"GoalStateIncarnation"`
	Container   string        `xml:"Container>ContainerId"`
	Instance    string        `xml:"Container>RoleInstanceList>Role>InstanceId"`
	State       string        `xml:"Container>RoleInstanceList>Role>Health>State"`
	Details     *azureFailure `xml:"Container>RoleInstanceList>Role>Health>Details"`
}

type azureFailure struct{ SubStatus, Description string }

// Report tells a platform that waits for it how provisioning has ended: failure is nil after a
// success. Only Azure does. Without a report, it fails the deployment after 20 minutes or more.
func (h Host) Report(ctx context.Context, failure error) error {
	if !h.on("azure") {
		return nil
	}
	h.Client.NoRedirects, h.Client.Temporary = true, azureTemporary("machine")
	request := config.Request{URL: h.WireServerURL + "/machine/?comp=goalstate", Limit: document.MaxSize, Header: http.Header{
		"X-Ms-Agent-Name": {"corebox"}, "X-Ms-Version": {"2012-11-30"},
	}}
	text, err := h.Client.Do(ctx, http.MethodGet, request)
	if err != nil {
		return fmt.Errorf("cannot report to Azure: %w", err)
	}
	body, err := healthReport(text, failure)
	if err != nil {
		return fmt.Errorf("cannot report to Azure: %w", err)
	}
	request.URL = h.WireServerURL + "/machine?comp=health"
	request.Header.Set("Content-Type", "text/xml; charset=utf-8")
	if _, err := h.Client.Send(ctx, http.MethodPost, request, body); err != nil {
		return fmt.Errorf("cannot report to Azure: %w", err)
	}
	return nil
}

func healthReport(goalState []byte, failure error) ([]byte, error) {
	var goal struct {
		Incarnation string
		Container   string   `xml:"Container>ContainerId"`
		Instances   []string `xml:"Container>RoleInstanceList>RoleInstance>InstanceId"`
	}
	if err := xml.Unmarshal(goalState, &goal); err != nil {
		return nil, fmt.Errorf("invalid goal state: %w", err)
	}
	if goal.Container == "" || len(goal.Instances) == 0 {
		return nil, errors.New("the goal state names no instance")
	}
	report := azureHealth{Incarnation: goal.Incarnation, Container: goal.Container, Instance: goal.Instances[0], State: "Ready"}
	if failure != nil {
		report.State, report.Details = "NotReady", &azureFailure{"ProvisioningFailed", fmt.Sprintf("%.500s", failure)}
	}
	body, err := xml.Marshal(report)
	return append([]byte(xml.Header), body...), err
}
