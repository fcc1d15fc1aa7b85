package quadlet

import (
	"cmp"
	slashpath "path"
	"slices"
	"strings"
)

// build makes a service that does not stay active, so that each start of a container builds again.
func build(d *draft) {
	d.required("ImageTag")
	if pull := d.value("Pull"); pull == "always" || pull == "newer" {
		d.option("--pull")
	}
	d.platform()
	dir, context := d.buildDirectories()
	if file := d.buildFile(dir, context); file != "" {
		d.option("--file", file)
	}
	more := values(d.podmanArgs("build"))
	d.own = append(d.own, "Type=oneshot", "SyslogIdentifier=%N", "WorkingDirectory="+dir)
	d.exec("ExecStart", slices.Concat(d.client(), []string{"build"}, d.options, more, []string{context})...)
}

// buildDirectories returns the working directory and the context of a build.
func (d *draft) buildDirectories() (dir, context string) {
	setting, file := d.last(d.section, "SetWorkingDirectory"), d.last(d.section, "File")
	ofService := d.last("Service", "WorkingDirectory").value
	dir = cmp.Or(ofService, slashpath.Dir(d.Path))
	switch strings.ToLower(setting.value) {
	case "":
		if ofService == "" && !isAbsolute(file.value) {
			d.warn(cmp.Or(setting, file), "podman would refuse this file without SetWorkingDirectory=; set it to unit")
		}
	case "unit":
	case "file":
		if file.value == "" {
			d.fail(setting, "SetWorkingDirectory=file needs File=")
		}
		dir = cmp.Or(ofService, slashpath.Dir(d.beside(file.value)))
	default:
		if isURL(setting.value) || slashpath.IsAbs(setting.value) {
			return dir, setting.value
		}
		if ofService == "" {
			return dir, d.beside(setting.value)
		}
		d.warn(setting, "SetWorkingDirectory= is ignored, because [Service] has WorkingDirectory=; use an absolute path")
	}
	if isAbsolute(file.value) {
		return dir, slashpath.Dir(file.value)
	}
	return dir, dir
}

// buildFile returns the path of File=. podman looks for a relative one in the working directory,
// and then in the context; which of them has it is not known here.
func (d *draft) buildFile(dir, context string) string {
	file, setting := d.last(d.section, "File"), d.value("SetWorkingDirectory")
	hasOwnDir := d.last("Service", "WorkingDirectory").value != ""
	switch {
	case isURL(file.value):
		d.fail(file, "File= cannot be a URL; put the URL of a repository or an archive in SetWorkingDirectory=")
	case file.value == "", isAbsolute(file.value), isURL(context):
	case slashpath.IsAbs(setting) && !hasOwnDir:
		return slashpath.Join(context, file.value)
	case strings.EqualFold(setting, "file") && !hasOwnDir:
		if slashpath.Dir(file.value) != "." {
			d.warn(file, "podman would look for File= below its own directory; use an absolute path")
		}
		return d.beside(file.value)
	default:
		if context != dir {
			d.warn(file, "File= is looked for in %s, and not in the context as well; use an absolute path", dir)
		}
		return slashpath.Join(dir, file.value)
	}
	return file.value
}

func isURL(name string) bool {
	return slices.ContainsFunc([]string{"http://", "https://", "git://", "github.com/"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
