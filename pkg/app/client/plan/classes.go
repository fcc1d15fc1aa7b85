package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/advice"
)

// This file gives each Kind its class. See docs/adr/0265-a-finding-has-a-class.md.

// A Class says what a finding of a plan asks of the operator. It is the same for every command, and for a commit.
// What no consent can allow is no finding, but the error in Plan.Refusal.
type Class int

// The classes.
const (
	// ClassNote is only printed. A routine change has no other findings.
	ClassNote Class = iota + 1
	// ClassRisk needs consent. It loses data, locks somebody out, takes something away or exposes it.
	ClassRisk
)

type classRow struct {
	class Class
	// summary continues "this", for a risk. {list} stands for the objects or the services of all risks of the kind.
	summary string
}

func (k Kind) row() classRow {
	note := classRow{class: ClassNote}
	risk := func(summary string) classRow { return classRow{ClassRisk, summary} }
	return [Downtime + 1]classRow{
		ApplicationRemoved: risk("removes the application {list}"),
		DataReplaced:       risk("replaces the data that {application} has now"),
		DataConverted:      risk("stops {application} to upgrade the database of {list}"),
		OldStops:           risk("stops the site on {detail}"),
		OldPauses:          risk("stops the site on {detail}"),
		OldClientsLose:     note,
		RunsTwice:          risk("runs the jobs of {application} twice"),
		DomainElsewhere:    note,
		VariablesDiffer:    risk("starts the data from {detail} with other values of {list}"),
		WritesMisled:       risk("lets the name {list} lead to the wrong server"),
		DataOfTwin:         risk("lets {application} change the data of {list}"),
		LoginOutdated:      risk("brings back an earlier login in {list}"),
		NameAmbiguous:      note,
		CopyMet:            risk("lets the copy {list} reach the servers of {application}"),
		ServiceTaken:       risk("takes {list} away from other applications"),
		OthersDataReplaced: risk("replaces the data that other applications have in {list}"),
		ServiceRemoved:     risk("removes {list} from {application}"),
		DomainGoes:         risk("stops serving {list}"),
		PasswordGoes:       risk("removes the password of {list}"),
		PortTakenBack:      risk("closes these ports to other hosts: {list}"),
		PortExposedAgain:   risk("opens these ports to all hosts again: {list}"),
		MetadataCloses:     risk("keeps {list} from the hoster's metadata service"),
		MetadataOpensAgain: risk("lets {list} read the hoster's metadata service again"),
		SitePortCloses:     risk("keeps other applications from the port of {list}"),
		SitePortOpensAgain: risk("lets other applications reach {list} round the proxy again"),
		WayOutCloses:       risk("confines {list}"),
		WayOutOpens:        risk("ends the confinement of {list}"),
		FilesClosed:        risk("takes away the right to read {list}"),
		FilesOpened:        note,
		OldPasswordLapses:  risk("serves {list} without the protection that its other proxy had"),
		OldFilterLapses:    risk("serves {list} without the protection that its other proxy had"),
		OldGuardMayLapse:   note,
		PasswordIgnored:    risk("changes {list}, which its database ignores, so its clients can be locked out"),
		PasswordComes:      note,
		SiteInterrupted:    risk("can interrupt {list}"),
		SiteStopped:        note,
		ServiceStopped:     risk("stops {list}"),
		ScaledToZero:       note,
		GroupEmptied:       risk("takes the last node from group {list}"),
		SecretsIgnored:     risk("ignores the variables in the cluster's secrets ({list})"),
		VariableEmptied:    risk("empties the variable {list}"),
		LoginsBlocked:      risk("keeps everybody from logging in to the nodes of {application}"),
		DatabaseCloses:     risk("closes the port {list} of a database to its clients on other hosts"),
		FilesLost:          risk("deletes files that never came from Git: {list}"),
		SourceMissing:      risk("mounts an empty directory instead of {list}"),
		NodeRisk:           risk("can cost {application} data or files on {list}"),
		DataDiscarded:      risk("replaces a container that has {list} in no mount"),
		Irreversible:       risk("cannot be undone"),
		MayMigrate:         note,
		NoWayBack:          note,
		ReplicationEnds:    risk("breaks the replication of {list}"),
		DataGivenUp:        risk("stops using {list}"),
		DataOlder:          risk("starts on an older copy of {list}"),
		DataStranded:       risk("leaves {list} on {detail}"),
		DataMissing:        risk("starts {application} without its data in {list}"),
		DataSplit:          risk("separates {list} from the services that share its data"),
		DataShared:         risk("lets {list} write to the data of another container"),
		DataDowngrade:      risk("starts an earlier image of {list} on newer data"),
		FilesReplaced:      risk("overwrites the files that {list} has written"),
		DataUnsaved:        note,
		BackupSkipped:      note,
		DataCopied:         risk("runs {application} with the data of {list}"),
		BackupsEnd:         risk("ends the backups of {list}"),
		BackupsSuspended:   note,
		BackupsElsewhere:   risk("leaves the earlier snapshots of {list} behind"),
		BackupsRekeyed:     risk("changes the password for the backups of {list}"),
		BackupsExpire:      risk("keeps fewer snapshots of {list}"),
		VisitsInClear:      note,
		TrafficInClear:     note,
		DatabaseOnHost:     note,
		PortForCluster:     note,
		PortOpens:          note,
		PortCloses:         note,
		VariableGoesBack:   note,
		Superseded:         note,
		Downtime:           note,
	}[k]
}

// Class returns the class of all findings of a kind.
func (k Kind) Class() Class { return k.row().class }

// OfClass returns the plan's findings of one class.
func (p Plan) OfClass(class Class) []Risk {
	return lists.Filter(p.Risks, func(r Risk) bool { return r.Kind.Class() == class })
}

// RiskTexts returns a sentence for each finding of ClassRisk, whether or not the command has consent for it.
func (p Plan) RiskTexts(words advice.Words) []string {
	return p.texts(words, p.OfClass(ClassRisk))
}

// NoteTexts returns the sentences for the findings of ClassNote. What backups lack is one line, and so is the downtime.
func (p Plan) NoteTexts(words advice.Words) []string {
	var others, unsaved, down []Risk
	for _, r := range p.OfClass(ClassNote) {
		switch r.Kind {
		case DataUnsaved, BackupSkipped, NoWayBack:
			unsaved = append(unsaved, r)
		case Downtime:
			down = append(down, r)
		default:
			others = append(others, r)
		}
	}
	lines := p.texts(words, others)
	if len(unsaved) > 0 {
		lines = append(lines, strings.Join(p.texts(words, unsaved), "; "))
	}
	hasClients := slices.ContainsFunc(down, func(r Risk) bool { return r.Detail != "" })
	isSaidByStep := p.IsBrief && p.Transaction.Node != "" && !hasClients
	if len(down) > 0 && !isSaidByStep {
		lines = append(lines, textOfDowntime(down))
	}
	return lines
}

func (p Plan) texts(words advice.Words, findings []Risk) []string {
	return lists.Map(findings, func(r Risk) string { return r.Text(words, p.Application) })
}

func textOfDowntime(down []Risk) string {
	var services, clients []string
	for _, r := range down {
		services = append(services, r.Service)
		if r.Detail != "" && !slices.Contains(clients, r.Detail) {
			clients = append(clients, r.Detail)
		}
	}
	text := "service " + services[0] + " is down for a while"
	if len(services) > 1 {
		text = "services " + english.WordSeries(services, "and") + " are down for a while"
	}
	if len(clients) > 0 {
		text += ", also for " + strings.Join(clients, ", and for ")
	}
	return text
}

// Summarize completes the sentence "this ..." for the result of Unconsented.
func Summarize(risks []Risk, application string) string {
	const shown = 10
	names := lists.Map(risks[:min(len(risks), shown)], func(r Risk) string { return cmp.Or(r.Object, r.Service) })
	list := strings.Join(slices.Compact(names), ", ")
	if len(risks) > shown {
		list += fmt.Sprintf(" and %d more", len(risks)-shown)
	}
	return strings.NewReplacer("{list}", list, "{application}", application, "{detail}", risks[0].Detail).Replace(risks[0].Kind.row().summary)
}
