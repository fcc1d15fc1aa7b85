package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file confines the applications that work with a copy of another's data. See docs/adr/0185-limits-of-a-container.md.

// A Confinement says what a draft does to the services whose files have no x-corebox.confined.
type Confinement int

// The confinements.
const (
	// AsBefore keeps a confined application confined, whichever revision or snapshot the definitions come from.
	AsBefore Confinement = iota
	// Confine is for a draft that brings a copy of data.
	Confine
	// Release is for a draft that takes the place of all such data. The application then is no copy any more.
	Release
)

// IsRemoved reports whether the cluster has run an application, and no longer does.
func (c *Catalog) IsRemoved(name string) bool { return c.BeforeRemoval(name).Digest != "" }

// OriginAt returns the application that a group was a copy of at a revision, or "".
func (c *Catalog) OriginAt(ctx context.Context, group string, r rollout.Revision) string {
	return c.causes(ctx, group)[r.Number].CopyOf
}

// IsConfinedAt reports whether a revision has confined a service whose file has not asked for that.
func (c *Catalog) IsConfinedAt(ctx context.Context, group string, r rollout.Revision) bool {
	return slices.ContainsFunc(c.ServicesAt(ctx, group, r), project.Service.IsConfinedByDefault)
}

// staysConfined also holds for a copy that was removed, because its data stays on its nodes.
func (c *Catalog) staysConfined(ctx context.Context, group string) bool {
	if r := c.InEffect(group); r.Digest != "" {
		return c.IsConfinedAt(ctx, group, r)
	}
	return c.originOfRemovedCopy(ctx, group) != ""
}

// originOfRemovedCopy returns "" unless a group was a confined copy when it was removed.
func (c *Catalog) originOfRemovedCopy(ctx context.Context, group string) string {
	if c.InEffect(group).Digest != "" {
		return ""
	}
	for _, r := range slices.Backward(c.Groups[group].Revisions) {
		if r.Digest == "" {
			continue
		}
		if c.IsConfinedAt(ctx, group, r) {
			return c.OriginAt(ctx, group, r)
		}
		break
	}
	return ""
}

// originOfFoundData returns the origin of a removed copy whose data a draft finds again, or adopts.
func (c *Catalog) originOfFoundData(ctx context.Context, d Draft) string {
	return c.originOfRemovedCopy(ctx, cmp.Or(d.Consents.Adopt, d.Group))
}

// isLiveCopy leaves out a copy whose origin was removed. That may have taken over from its origin.
func (c *Catalog) isLiveCopy(ctx context.Context, group string) bool {
	origin := c.OriginOf(ctx, group)
	return origin != "" && !c.IsRemoved(origin)
}

// confineRead confines what was read from the files of a copy, even if its stored revision is open.
func (c *Catalog) confineRead(ctx context.Context, group string, services []project.Service) {
	if !c.isLiveCopy(ctx, group) && !c.staysConfined(ctx, group) {
		return
	}
	for i, s := range services {
		services[i], _ = s.WithDefaultConfinement(true)
	}
}

// confine gives the services of a draft their confinement, and refuses those that cannot have it.
func (c *Catalog) confine(ctx context.Context, d Draft, pl placement.Request) (err error) {
	hasCopiedData := c.staysConfined(ctx, d.Group) || c.originOfFoundData(ctx, d) != ""
	confines := d.Confinement == Confine || d.Confinement == AsBefore && hasCopiedData
	// An application that has moved in must not get the confinement of its rehearsal back, in a rollback or a restore.
	isOrdinary := c.InEffect(d.Group).Digest != "" && c.OriginOf(ctx, d.Group) == ""
	if !confines && !isOrdinary && d.Confinement != Release {
		return checkConfinable(d.Group, pl.Services)
	}
	for i, s := range pl.Services {
		changed, isChanged := s.WithDefaultConfinement(confines)
		if !isChanged {
			continue
		}
		pl.Services[i] = changed
		pl.Entries[i].DefinitionID, err = c.definitions(d.Group).addService(changed)
		if err != nil {
			return err
		}
	}
	return checkConfinable(d.Group, pl.Services)
}

func checkConfinable(group string, services []project.Service) error {
	for _, s := range services {
		if why := s.WhyUnconfinable(); s.IsConfined() && why != "" {
			const format = "%s is to be confined, and service %s cannot be, because it has %s; take that away, or let the service reach other hosts with 'x-corebox: {confined: false}'"
			return fmt.Errorf(format, group, s.Name, why)
		}
	}
	return nil
}

// ConfinementTopic is the topic of the result of WhyUnconfined.
const ConfinementTopic = "confinement"

// WhyUnconfined returns a warning if a service that should be confined can connect out, or "". services are those in effect.
func (c *Catalog) WhyUnconfined(ctx context.Context, group string, services []project.Service) string {
	isOpen := func(s project.Service) bool { return !s.IsStopped() && s.IsOpenByDefault() }
	if !slices.ContainsFunc(services, isOpen) || !c.isLiveCopy(ctx, group) {
		return ""
	}
	f := finding.Finding{Cause: fmt.Sprintf("it is a copy of %s, and can send mail and reach other servers with that data", c.OriginOf(ctx, group))}
	f.Remedy = finding.Advise("unless its file has x-corebox.confined set to false, %s confines it", finding.Appctl("deploy", group))
	return f.Error()
}
