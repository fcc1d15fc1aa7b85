package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file makes the text of a plan, from its types.

// Text returns a risk as a sentence. application names the subject of the plan.
func (r Risk) Text(words advice.Words, application string) string {
	service := "service " + r.Service
	switch r.Kind {
	case DomainGoes:
		if r.Detail != "" {
			return fmt.Sprintf("%s goes to %s, and is down until that runs", r.Object, r.Detail)
		}
		return r.Object + " will no longer be served"
	case DataCopied:
		const format = "%s runs its jobs and sends mail with the data of %s, so it can reach the real users, and use the keys and addresses in that data"
		return fmt.Sprintf(format, application, r.Object)
	case DataReplaced:
		r.Object = cmp.Or(r.Object, "its files") // a node that is gone cannot name them
		kept := "; its node keeps the replaced data"
		if r.IsNodeLost {
			kept = ""
		}
		if r.IsCopy {
			return fmt.Sprintf("%s loses all that it has in %s, and gets %s%s", service, r.Object, r.Detail, kept)
		}
		return fmt.Sprintf("%s loses what it has written to %s since %s%s", service, r.Object, r.Detail, kept)
	case DataDiscarded:
		return r.textOfDiscard(words, application)
	case DataConverted:
		const format = "%s is down until the database of %s has been loaded; %s goes back to the old version, without what is written after the upgrade"
		return fmt.Sprintf(format, application, service, words.Quote("restore", application, "--undo"))
	case RunsTwice:
		return fmt.Sprintf("the site runs both here and on %s until %s, so its jobs run twice, and may send the same mail twice", r.Detail, words.Quote("stop", application))
	case DataOfTwin:
		const format = "%s uses %s in the same way as %s does, so it can change the data of %[3]s; give it a server or a database of its own"
		return fmt.Sprintf(format, application, r.Detail, r.Object)
	case LoginOutdated:
		const format = "%s goes back to its earlier %s, but %s does not go back, and may refuse it; --data-only keeps the present definitions"
		return fmt.Sprintf(format, service, r.Object, r.Detail)
	case PortTakenBack, PortExposedAgain, PortForCluster:
		return r.textOfExposure(words, application)
	case WayOutCloses:
		const format = "%s can no longer connect to anything outside %s, so it sends no mail; 'x-corebox: {confined: false}' at the top of the file keeps it open"
		return fmt.Sprintf(format, r.Object, application)
	case PasswordIgnored:
		const format = "%s ignores the change of %s, because its data has a password already; unless you have changed it there too, %s"
		return fmt.Sprintf(format, service, r.Object, r.WayToPassword(words, application))
	case ServiceStopped:
		if application == project.ProxyGroup {
			return "the proxy for HTTPS stops; " + words.OfAppctl().Quote("https", "", "--node", "NODE") + " starts it on a node"
		}
		return service + " stops, and stays down" + r.textOfOwnClients()
	case ScaledToZero:
		return service + " has no container left" + r.textOfOwnClients()
	case MayMigrate:
		const format = "%s gets another image, which may migrate the data of %s, or not understand it; a rollback takes no data back"
		return fmt.Sprintf(format, service, r.Object)
	case DataStranded:
		const format = "%s has the data of %s, %s of %s; %s takes it elsewhere first; " +
			"after the removal, run 'sudo nodectl leave' there and add it again under the same name; if the node is lost, "
		return fmt.Sprintf(format, r.Detail, application, r.Object, service, words.OfAppctl().Quote("move", application, "--to", "NODE")) + r.wayWithoutNode(words, application)
	case DataMissing:
		if r.Object != "" {
			return fmt.Sprintf("%s has no data from before, so %s starts without it", r.Object, service)
		}
		restore := words.Quote("restore", application, r.Service)
		if r.IsOfAll {
			restore = words.Quote("restore", application)
		}
		return fmt.Sprintf("%s has written no data on its node, but has the %s; if its data is gone, run %s instead", service, r.Detail, restore)
	case BackupSkipped:
		if r.Service != "" {
			return fmt.Sprintf("%s starts without a backup of %s first, because %s", application, r.Service, r.Detail)
		}
		return application + " starts without a backup first, because " + r.Detail
	case VisitsInClear:
		return fmt.Sprintf("what visitors send to %s, passwords and cookies too, crosses unencrypted %s", r.Object, r.Detail)
	case FilesLost:
		if r.Service == "" {
			service = "group " + application
		}
		return fmt.Sprintf("%s loses %s, which no applied commit has had; commit what it needs, or move that to a secret of the cluster", service, r.Object)
	case DatabaseCloses:
		return r.textOfPort(service) + ", so the clients of its database there are locked out"
	case PortOpens, PortCloses:
		return r.textOfPort(service)
	case Downtime:
		return textOfDowntime([]Risk{r})
	}
	return map[Kind]string{
		ApplicationRemoved: r.Object + " is removed; its data stays on its nodes",
		OldStops:           fmt.Sprintf("the site on %s stops for the last pass, and stays stopped unless the move fails", r.Detail),
		OldPauses:          fmt.Sprintf("the site on %s is down during the last pass", r.Detail),
		OldClientsLose:     fmt.Sprintf("while service %s is stopped on %s, it is also down there for %s", r.Service, r.Object, r.Detail),
		DomainElsewhere:    r.Object + " is down until you have changed its DNS record",
		VariablesDiffer:    fmt.Sprintf("service %s has other values than on %s for %s; its data may need those of then", r.Service, r.Detail, r.Object),
		ReplicationEnds:    service + " " + r.Detail,
		WritesMisled:       r.Detail,
		NameAmbiguous:      "a name becomes ambiguous: " + r.Detail,
		CopyMet:            fmt.Sprintf("%s, as is the copy %s, which can then reach its servers; give the copy a network of its own", r.Detail, r.Object),
		ServiceTaken:       service + " is taken away from " + r.Detail,
		OthersDataReplaced: "the data of " + service + " is also replaced for " + r.Detail,
		ServiceRemoved:     service + " is removed",
		PasswordGoes:       r.Object + " will be served to everybody, without a password",
		DatabaseOnHost:     fmt.Sprintf("service %s is a database on the host's network, so only the node's firewall keeps other hosts from it; without network_mode it needs none", r.Service),
		MetadataCloses:     r.Object + " can no longer read the hoster's metadata service; 'x-corebox: {metadata: true}' keeps that",
		MetadataOpensAgain: r.Object + " can read the hoster's metadata service again, until the next deploy",
		SitePortCloses:     "the containers of other applications can no longer reach " + r.Object + " through the port of the proxy; x-corebox.private-ports opens one for them",
		SitePortOpensAgain: "the containers of other applications can reach " + r.Object + " round the proxy again, until the next deploy",
		WayOutOpens:        fmt.Sprintf("%s is no longer confined, so it can send mail and reach other servers with the data that %s has", r.Object, application),
		FilesClosed:        fmt.Sprintf("not every user of %s can read %s any more, as under Compose; if the service needs that, run 'chmod a+rX' on them", service, r.Object),
		FilesOpened:        fmt.Sprintf("every user of %s can now read %s", service, r.Object),
		OldPasswordLapses:  fmt.Sprintf("%s will be served without the login of %s, which does nothing here; x-corebox.https-auth sets a password", r.Object, r.Detail),
		OldFilterLapses:    fmt.Sprintf("%s will be served to all addresses, because %s does nothing here; x-corebox.https-auth sets a password instead", r.Object, r.Detail),
		OldGuardMayLapse:   fmt.Sprintf("%s will be served without %s; check whether that has kept visitors out, as with a password or an address filter", r.Object, r.Detail),
		PasswordComes:      r.Object + " will ask every visitor for a password",
		SiteInterrupted:    r.Object + " can be down for a while, because the proxy for HTTPS restarts or leaves a node",
		SiteStopped:        r.Object + " is down until " + service + " runs again",
		GroupEmptied:       "group " + r.Object + " loses its last node, so its units stop and its users and files are removed",
		SecretsIgnored:     "only a commit and an operator's 'nodectl apply' read the cluster's secrets (" + r.Object + "), so their variables get the values of your files and environment, or none",
		VariableEmptied:    fmt.Sprintf("the variable %s of %s becomes empty; check the env file", r.Object, service),
		LoginsBlocked:      "on its nodes, " + r.Detail,
		SourceMissing:      fmt.Sprintf("%s mounts %s, which does not exist here, so it gets an empty directory unless its node has that already", service, r.Object),
		NodeRisk:           r.Object + ": " + service + " " + r.Detail,
		Irreversible:       fmt.Sprintf("the change of %s cannot be undone: %s", service, r.Detail),
		NoWayBack:          fmt.Sprintf("if the upgrade fails, the data of %s does not go back by itself, because %s", application, r.Detail),
		DataGivenUp:        fmt.Sprintf("%s no longer uses %s, which stays on %s", service, r.Object, r.Detail),
		DataOlder:          fmt.Sprintf("%s starts on an older copy of %s, which %s has kept from before", service, r.Object, r.Detail),
		DataSplit:          service + " may be separated from the services that share its data, by --split-data",
		DataShared:         service + " may write to data that another container writes, by --share-data",
		DataDowngrade:      service + " may start an earlier image on data that a later one has written, by --downgrade",
		FilesReplaced:      "the project's files overwrite what " + service + " has written to them, by --replace-files",
		DataUnsaved:        strings.TrimSuffix(fmt.Sprintf("%s: no backup has %s, because %s", service, r.Object, r.Detail), ", because "),
		BackupsEnd:         "the backups of " + service + " end",
		BackupsSuspended:   "the backups of " + service + " are suspended until it starts again",
		BackupsElsewhere:   "the backups of " + service + " go to another repository, and the earlier snapshots stay behind",
		BackupsRekeyed:     "the backups of " + service + " get another password, and fail unless their repository has that key",
		BackupsExpire:      service + " keeps fewer snapshots, so its next backup can delete some",
		TrafficInClear:     fmt.Sprintf("unless %s uses TLS, its traffic crosses unencrypted %s", service, r.Detail),
		VariableGoesBack:   fmt.Sprintf("the %s %s of %s goes back to an earlier value", r.Detail, r.Object, service),
		Superseded:         r.Object + " has not ended, and is given up",
	}[r.Kind]
}

func (r Risk) textOfPort(service string) string {
	switch {
	case r.Kind == PortOpens && r.Object == anyPort:
		return service + " uses the host's network, so other hosts reach every port that it listens on, unless the firewall stops them"
	case r.Object == anyPort:
		return service + " leaves the host's network, so other hosts reach only the ports that it publishes"
	case r.Kind == PortOpens:
		return fmt.Sprintf("%s opens the port %s to other hosts", service, r.Object)
	}
	return fmt.Sprintf("%s closes the port %s to other hosts", service, r.Object)
}

func (r Risk) textOfOwnClients() string {
	if r.Detail == "" {
		return ""
	}
	return "; " + r.Detail + " may fail without it"
}

// wayWithoutNode continues the text of DataStranded.
func (r Risk) wayWithoutNode(words advice.Words, application string) string {
	words = words.OfAppctl() // only appctl can choose the node of a whole application
	if r.IsOfAll {
		return "run " + words.Quote("restore", application, "--to", "NODE")
	}
	if r.HasBackup {
		return "run " + words.Quote("restore", application, r.Service, "--to", "NODE")
	}
	return "no backup has that data, and " + words.Quote("deploy", application, "--node", "NODE", "--empty-volumes", r.Service) + " starts without it"
}

// WayBackToData names the snapshot that was taken before a revision, and what it lacks. It returns "" if there is none.
func WayBackToData(words advice.Words, application string, revision int, cause project.Cause) string {
	if cause.Snapshot == "" {
		return ""
	}
	restore := words.Quote("restore", application, append(slices.Clone(cause.Saved), "--snapshot", fmt.Sprintf("%.8s", cause.Snapshot))...)
	const format = "%s brings back the data from before revision %d, which lacks what was written since %s"
	return fmt.Sprintf(format, restore, revision, cause.SavedAt.UTC().Format(time.RFC3339))
}

// Text completes the sentence "APPLICATION: ...". It is empty for a plain rollout, which the nodes' own steps describe.
func (s Step) Text() string {
	services, nodes := english.WordSeries(s.Services, "and"), strings.Join(s.Nodes, ", ")
	switch {
	case s.Action == SaveFirst && s.Took > 0:
		return fmt.Sprintf("backs up %s first, which took %v last time", services, max(time.Second, s.Took.Round(time.Second)))
	case s.Action == RollOut && s.Transaction.Node != "":
		const format = "is closed until the new version works, for up to %s, or %s while a migration makes progress; " +
			"if that fails, the old version comes back with its data on the node; writes to outside servers stay"
		return fmt.Sprintf(format, span.Format(s.Transaction.Timeout), span.Format(s.Transaction.Longest()))
	}
	return map[Action]string{
		SaveFirst:    "backs up " + services + " first",
		Save:         "backs up " + services,
		StartProxy:   "starts the proxy for HTTPS on " + nodes,
		RemoveFormer: "takes over the data, after the services have stopped under their former name",
		MoveIn:       "copies that data to " + nodes + " while the site runs, stops the site for the last pass, and starts it there",
		CopyData:     "copies the data of " + services + " to " + nodes + ", and keeps the old copy",
		StageData:    "puts the data of " + services + " in place on " + nodes,
		ConvertData:  "stops all services, dumps the database of " + services + " on " + nodes + ", loads that into the new version, and keeps the old data",
		StopProxy:    "stops the proxy for HTTPS, which no other application needs",
		RestartOn:    "restarts " + services + " on " + nodes,
		RunOnce:      "runs the job " + services,
	}[s.Action]
}

// Sentences returns some of the nodes' lines. What several nodes have said comes once, after all their names.
func Sentences(lines []Line, selects func(Line) bool) (sentences []string) {
	nodes := map[string][]string{} // by sentence
	var distinct []string
	for _, line := range lines {
		if !selects(line) {
			continue
		}
		if nodes[line.String()] == nil {
			distinct = append(distinct, line.String())
		}
		nodes[line.String()] = append(nodes[line.String()], line.Node)
	}
	for _, sentence := range distinct {
		names := slices.Compact(slices.Sorted(slices.Values(nodes[sentence])))
		sentences = append(sentences, strings.Join(names, ", ")+": "+sentence)
	}
	return sentences
}

// Listing returns an error with a line for each of several causes, which may have text from nodes and containers.
func Listing(heading string, causes []string) error {
	for _, cause := range causes {
		heading += "\n  " + strings.ReplaceAll(cause, "\n", " ")
	}
	return errors.New(strings.Replace(heading, "\n", ":\n", 1))
}
