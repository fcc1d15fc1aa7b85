package agent

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const docsDir = "../../../docs/"

// allMetrics is the page of a replica in a cluster where everything is wrong.
func allMetrics(t *testing.T) string {
	node := nodeSample{name: "n1", replica: true, topics: []string{"service \"web\"\n"}}
	err := json.Unmarshal([]byte(`{"services": [{"service": "web", "id": "web:80"}], "templates": [{"template": "proxy"}]}`), &node.discovery)
	if err != nil {
		t.Fatal(err)
	}
	unreachable := &registry.Status{Compose: project.OwnAbility, Findings: []finding.Finding{{Kind: finding.Unreachable, Cause: "no response"}}}
	cluster := clusterSample{groups: []rollout.Status{{Name: "web", Rollout: rollout.Rollout{Phase: rollout.Reverted}}, {Name: "db", Problem: "no live node"}}}
	cluster.Store = overview.Store{Quorum: true, Alarms: []string{"NOSPACE"}}
	cluster.Nodes = []overview.Node{
		{Entry: registry.Entry{Node: registry.Node{Name: "n2"}}, Health: overview.Down},
		{Entry: registry.Entry{Node: registry.Node{Name: "n3"}, Status: unreachable}, Health: overview.Unhealthy},
	}
	cluster.Upgrades = upgrades.State{
		Orders:  upgrades.Orders{Upgrades: map[string]upgrades.Order{upgrades.Release: {Images: []upgrades.Image{{Version: "2"}}}}},
		Courses: map[string]upgrades.Course{upgrades.Release: {Course: rollout.Course{Phase: rollout.Paused}}},
		Records: map[string]upgrades.Record{"n3": {Upgrade: upgrades.Release, Standing: upgrades.Failed}},
	}
	var page strings.Builder
	m := metrics.NewWriter(&page)
	node.write(m)
	cluster.write(m)
	if err := m.Flush(); err != nil {
		t.Fatal(err)
	}
	return page.String()
}

func TestMetricsOfASickCluster(t *testing.T) {
	page := allMetrics(t)
	for _, line := range []string{
		`corebox_cluster_node_down{node="n2"} 1`, `corebox_cluster_node_unreachable{node="n3"} 1`, `corebox_cluster_nodes{status="healthy"} 0`,
		`corebox_cluster_problem{node="n2",group="",topic="down",warning="false"} 1`, `corebox_cluster_problem{node="",group="web",topic="rollout",warning="true"} 1`,
		`corebox_cluster_group_problem{group="db"} 1`, `corebox_cluster_group_problem{group="web"} 0`,
		`corebox_cluster_upgrade_halted{upgrade="release",version="2"} 1`, `corebox_cluster_upgrade_nodes{upgrade="release",version="2",state="failed"} 1`,
		`corebox_cluster_problem{node="",group="",topic="upgrade to 2",warning="true"} 1`,
		`corebox_cluster_rollout_halted{group="web"} 1`, `corebox_node_connected 0`, `corebox_node_problem{topic="service \"web\"\n"} 1`,
	} {
		if !strings.Contains(page, "\n"+line+"\n") {
			t.Errorf("no %s in:\n%s", line, page)
		}
	}
}

func TestAlertsAndTheManualNameMetricsThatExist(t *testing.T) {
	page := allMetrics(t)
	names := regexp.MustCompile(`corebox_(?:node|cluster|service|template)_\w+`)
	for _, file := range []string{"prometheus/cluster-alerts.yml", "cluster/monitoring.md"} {
		text, err := os.ReadFile(docsDir + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names.FindAllString(string(text), -1) {
			if !strings.Contains(page, "\n"+name+" ") && !strings.Contains(page, "\n"+name+"{") {
				t.Errorf("%s: noded has no metric %s", file, name)
			}
		}
	}
}
