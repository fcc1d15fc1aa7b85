//go:build full

package units

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"
)

const (
	unitDir    = "/etc/systemd/system/"
	quadletDir = "/etc/containers/systemd/"
	// dataDir has a directory for each stamp, which volumes bind.
	dataDir = "/var/srv/data/"
)

// A config has the parts of Butane that items need.
type config struct {
	Storage struct {
		Files []file `json:"files,omitempty"`
		Links []link `json:"links,omitempty"`
	} `json:"storage"`
	Systemd struct {
		Units []unit `json:"units,omitempty"`
	} `json:"systemd"`
}

type file struct {
	Path     string `json:"path"`
	Contents struct {
		Inline string `json:"inline"`
	} `json:"contents"`
}

type link struct {
	Path   string `json:"path"`
	Target string `json:"target"`
}

type unit struct {
	Name     string `json:"name"`
	Contents string `json:"contents,omitempty"`
	Enabled  bool   `json:"enabled,omitempty"`
	Mask     bool   `json:"mask,omitempty"`
}

func configOf(items ...item) *config {
	c := new(config)
	for _, i := range items {
		if i.kind == "container" {
			c.addContainer(i)
		} else {
			c.addUnits(i)
		}
		if strings.HasSuffix(i.start, "target") {
			c.addUnit(unit{Name: i.name + "-all.target", Contents: lines("[Unit]", "Description=All", "[Install]", "WantedBy=multi-user.target"), Enabled: i.start == "target"})
		}
	}
	return c
}

// butane uses YAML's flow style, which JSON is.
func (c *config) butane() string {
	storage, _ := json.Marshal(c.Storage) // strings always marshal
	systemd, _ := json.Marshal(c.Systemd)
	return lines("# x-corebox: {settle: 1s, timeout: 30s}", "variant: fcos", "version: 1.5.0", "storage: "+string(storage), "systemd: "+string(systemd))
}

// texts returns the content of each file, by path.
func (c *config) texts() map[string]string {
	texts := map[string]string{}
	for _, f := range c.Storage.Files {
		texts[f.Path] = f.Contents.Inline
	}
	for _, u := range c.Systemd.Units {
		if u.Contents != "" {
			texts[unitDir+u.Name] = u.Contents
		}
	}
	return texts
}

func lines(all ...string) string { return strings.Join(all, "\n") + "\n" }

func (c *config) addUnit(u unit) { c.Systemd.Units = append(c.Systemd.Units, u) }

func (c *config) addFile(name string, text ...string) {
	f := file{Path: name}
	f.Contents.Inline = lines(text...)
	c.Storage.Files = append(c.Storage.Files, f)
}

// addDropIn gives an item's version to the file main, if its carrier is a drop-in.
func (c *config) addDropIn(i item, main, setting string) {
	switch i.carrier {
	case "drop-in":
		c.addFile(main+".d/version.conf", setting)
	case "prefix":
		c.addFile(path.Join(path.Dir(main), i.name+"-"+path.Ext(main)+".d/version.conf"), setting)
	}
}

// inMainFile returns the item as its main file describes it. That has the version 0 if another file has the real one.
func (i item) inMainFile() item {
	if i.carrier != "unit" {
		i.version = 0
	}
	return i
}

func (i item) install() string {
	target := "multi-user.target"
	switch i.extension() {
	case ".socket":
		target = "sockets.target"
	case ".timer":
		target = "timers.target"
	}
	switch i.start {
	case "required":
		return lines("[Install]", "RequiredBy="+target)
	case "alias":
		return lines("[Install]", "WantedBy="+target, "Alias="+i.name+"alias"+i.extension())
	case "target", "idle-target":
		return lines("[Install]", "WantedBy="+i.name+"-all.target")
	case "default-instance":
		return lines("[Install]", "WantedBy="+target, "DefaultInstance="+i.instances()[0])
	}
	return lines("[Install]", "WantedBy="+target)
}

// setting returns the section of the main file that shows the item's version.
func (i item) setting() string {
	switch i.kind {
	case "socket", "inetd":
		return lines("[Socket]", "ListenStream=", fmt.Sprint("ListenStream=0.0.0.0:", i.port()))
	case "engine":
		return lines("[Socket]", "ListenStream=", fmt.Sprint("ListenStream=127.0.0.1:", i.port()))
	case "timer":
		return lines("[Timer]", "OnCalendar=", fmt.Sprintf("OnCalendar=210%d-01-01", i.version))
	case "path":
		return lines("[Path]", "PathExists=", "PathExists=/run/"+i.stamp())
	case "mount":
		return lines("[Mount]", fmt.Sprintf("Options=size=%dm", 1+i.version))
	case "container":
		return lines("[Container]", "Environment=STAMP="+i.stamp())
	}
	return lines("[Service]", "Environment=STAMP="+i.stamp())
}

// loop is a script that runs until it is told to stop.
func (i item) loop() string {
	if i.trait == "fails-at-stop" {
		return "trap 'exit 3' TERM; sleep 99999 & wait"
	}
	return "exec sleep 99999"
}

// service returns the section [Service] of an item that is no Quadlet. While the service is active, a file has its stamp.
func (c *config) service(i item) string {
	text := lines("[Service]", "RuntimeDirectory=stamps/%N")
	if i.carrier == "environment" {
		c.addFile("/etc/"+i.name+".env", "STAMP="+i.stamp())
		text += lines("EnvironmentFile=/etc/" + i.name + ".env")
	}
	const note = "echo $$STAMP >/run/stamps/%N/stamp"
	switch i.kind {
	case "service", "socket":
		return text + lines(`ExecStart=/usr/bin/sh -c "`+note+"; "+i.loop()+`"`)
	case "oneshot":
		return text + lines("Type=oneshot", "RemainAfterExit=yes", `ExecStart=/usr/bin/sh -c "`+note+`"`)
	case "script":
		script := "/etc/" + i.name + ".sh"
		c.addFile(script, "docker rm -f "+i.name, `[ "$1" = stop ] || docker run -d --init --name `+i.name+" -e STAMP "+baseImage+" sleep 99999")
		return text + lines("Type=oneshot", "RemainAfterExit=yes", "ExecStart=/usr/bin/sh "+script+" start", "ExecStop=-/usr/bin/sh "+script+" stop")
	}
	return text + lines("ExecStart=/usr/bin/true")
}

func (c *config) addUnits(i item) {
	main := unit{Name: i.stem() + i.extension(), Enabled: i.start != "disabled"}
	if i.start == "masked" {
		c.addUnit(unit{Name: main.Name, Mask: true})
		return
	}
	switch i.kind {
	case "engine":
		main.Contents = lines("[Socket]", "Service=docker.service")
	case "mount":
		main.Contents = lines("[Mount]", "What=tmpfs", "Type=tmpfs", "Where=/var/srv/"+i.name)
	case "inetd":
		main.Contents = lines("[Socket]", "Accept=yes")
		c.addUnit(unit{Name: i.stem() + "@.service", Contents: c.service(i)})
	case "socket", "timer", "path":
		c.addUnit(unit{Name: i.stem() + ".service", Contents: c.service(i)})
	default:
		main.Contents = c.service(i)
	}
	main.Contents += i.inMainFile().setting() + i.install()
	if strings.HasPrefix(i.start, "instance") {
		main.Enabled = false
		for _, instance := range i.instances() {
			c.addUnit(unit{Name: i.stem() + instance + ".service", Enabled: true})
		}
	}
	c.addUnit(main)
	c.addDropIn(i, unitDir+main.Name, i.setting())
}

func (c *config) addContainer(i item) {
	dir := quadletDir
	if i.trait == "subdirectory" {
		dir += i.name + "/"
	}
	main, image := dir+i.stem()+".container", baseImage
	text := lines("[Container]", "RunInit=true", `Exec=sh -c "httpd; `+i.loop()+`"`)
	switch i.carrier {
	case "environment":
		c.addFile("/etc/"+i.name+".env", "FROM_FILE="+i.stamp())
		text += lines("EnvironmentFile=/etc/" + i.name + ".env")
	case "image":
		image = i.name + ".image"
		c.addFile(dir+image, "[Image]", "Image="+repository+":"+i.stamp())
	case "build":
		image = i.name + ".build"
		c.addFile("/etc/"+i.name+"/Containerfile", "FROM "+baseImage, "ENV FROM_BUILD="+i.stamp())
		c.addFile(dir+image, "[Build]", "ImageTag=localhost/"+i.name, "File=/etc/"+i.name+"/Containerfile", "SetWorkingDirectory=file")
	case "network":
		c.addFile(dir+i.name+".network", "[Network]", "Label=stamp="+i.stamp(), fmt.Sprint("Internal=", i.version == 2))
		text += lines("Network=" + i.name + ".network")
	case "volume":
		c.addFile(dir+i.name+".volume", "[Volume]", "Type=none", "Options=bind", "Device="+dataDir+i.stamp())
		text += lines("Volume=" + i.name + ".volume:/data")
	}
	text += lines("Image=" + image)
	if i.instances() == nil && i.carrier != "network" {
		text += lines(fmt.Sprintf("PublishPort=%d:80", i.inMainFile().port()))
	}
	text += i.inMainFile().setting()
	if i.trait == "variables" {
		c.addFile("/etc/"+i.name+".variables", "COLOR=blue")
		text += lines("Label=color=${COLOR}", "[Service]", "EnvironmentFile=/etc/"+i.name+".variables")
	}
	if i.start != "disabled" {
		text += i.install()
	}
	c.addFile(main, text)
	c.addDropIn(i, main, i.setting())
	if strings.HasPrefix(i.start, "instance") {
		for _, instance := range i.instances() {
			c.Storage.Links = append(c.Storage.Links, link{Path: dir + i.stem() + instance + ".container", Target: path.Base(main)})
		}
	}
}
