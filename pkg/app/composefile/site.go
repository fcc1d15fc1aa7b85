package composefile

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// The keys of a service's x-corebox that say what the proxy does with a request.
const (
	redirectKey = "https-redirect"
	authKey     = "https-auth"
	trustedKey  = "https-trusted-proxies"
	stripKey    = "https-strip-prefix"
)

func siteKeys() []string { return []string{redirectKey, authKey, trustedKey, stripKey} }

// siteOptions are the values of the keys that configure a site.
type siteOptions struct {
	project.SiteSettings // for all names of the service
	redirected           []string
	password             string
	strips               bool
}

func readSiteOptions(settings map[string]any) (o siteOptions, err error) {
	_, hasNames := settings[httpsKey]
	for _, key := range siteKeys() {
		value, isGiven := settings[key]
		switch {
		case !isGiven:
		case !hasNames:
			return o, fmt.Errorf("%s.%s needs %s", extension, key, httpsKey)
		case key == redirectKey:
			o.redirected, err = readRedirected(value)
		case key == authKey:
			o.Login, o.password, err = readLogin(value)
		case key == trustedKey:
			o.Trusted, err = readTrusted(value)
		case key == stripKey:
			o.strips, err = readSwitch(value)
		}
		if err != nil {
			return o, fmt.Errorf("%s.%s: %w", extension, key, err)
		}
	}
	return o, nil
}

// apply returns the routes of a service with the settings, and then a route for each name that is redirected to the first name.
func (o siteOptions) apply(routes []project.Route) (all []project.Route) {
	for _, route := range routes {
		settings := o.SiteSettings
		settings.Prefix = route.Subpath()
		settings.StripsPrefix = o.strips && settings.Prefix != ""
		if !o.strips && !project.HasPrefix(route.Path, settings.Prefix) {
			route.Path = settings.Prefix
		}
		route.SiteSettings = settings
		all = append(all, route)
	}
	o.Redirect = routes[0].Host
	for _, host := range o.redirected {
		route := routes[0]
		route.Host, route.SiteSettings = host, o.SiteSettings
		all = append(all, route)
	}
	return all
}

// checkPrefixes refuses the settings that would have no effect on a service's sites. check is its https-check, or "".
func (o siteOptions) checkPrefixes(sites []site, check string) error {
	hasPrefix := slices.ContainsFunc(sites, func(s site) bool { return s.prefix != "" })
	if o.strips && !hasPrefix {
		return fmt.Errorf(`%s.%s needs a path in %s, as in "shop.example.com/api:3000"`, extension, stripKey, httpsKey)
	}
	isReached := slices.ContainsFunc(sites, func(s site) bool { return project.HasPrefix(check, s.prefix) })
	if check != "" && !o.strips && !isReached {
		return fmt.Errorf("%s.%s: the service gets no request for %s; choose a path below %s", extension, checkKey, check, sites[0].prefix)
	}
	return nil
}

// readSwitch also takes text, because a variable can give only that.
func readSwitch(value any) (bool, error) {
	isOn, err := strconv.ParseBool(fmt.Sprint(value))
	if err != nil {
		return false, errors.New("write true or false")
	}
	return isOn, nil
}

// readWords takes a list, or text with spaces or commas, because a variable can give only that.
func readWords(value any) (words []string) {
	for _, entry := range asList(value) {
		text, _ := entry.(string)
		found := strings.Fields(strings.ReplaceAll(text, ",", " "))
		if len(found) == 0 {
			return nil
		}
		words = append(words, found...)
	}
	return words
}

func readRedirected(value any) (hosts []string, err error) {
	for _, word := range readWords(value) {
		host := strings.TrimSuffix(strings.ToLower(word), ".")
		if err := project.CheckHost(host); err != nil {
			return nil, err
		}
		hosts = append(hosts, host)
	}
	if len(hosts) == 0 {
		return nil, errors.New("write a name such as www.example.com, or a list of those")
	}
	return hosts, nil
}

func readTrusted(value any) (ranges []netip.Prefix, err error) {
	for _, word := range readWords(value) {
		prefix, _ := netip.ParsePrefix(word) // it may be one address
		if address, err := netip.ParseAddr(word); err == nil && address.Zone() == "" {
			prefix = netip.PrefixFrom(address, address.BitLen())
		}
		switch {
		case !prefix.IsValid(), prefix.Addr().Is4In6():
			return nil, fmt.Errorf("%.80q is no IP address, and no range such as 192.0.2.0/24", word)
		case prefix.Bits() == 0:
			return nil, fmt.Errorf("with %s, every visitor could choose its address; list only those of the proxies", prefix)
		}
		ranges = append(ranges, prefix.Masked())
	}
	slices.SortFunc(ranges, netip.Prefix.Compare)
	ranges = slices.Compact(ranges)
	if len(ranges) == 0 || len(ranges) > project.MaxTrusted {
		return nil, fmt.Errorf("write 1 to %d IP addresses or ranges, such as 192.0.2.0/24", project.MaxTrusted)
	}
	return ranges, nil
}

// readLogin quotes no key and no value, because a slip can make either a part of the password.
func readLogin(value any) (login project.SiteLogin, password string, err error) {
	given, _ := value.(map[string]any)
	user, hasUser := given["user"].(string)
	password, hasPassword := given["password"].(string)
	secret, hasSecret := given["secret"].(string)
	if len(given) != 2 || !hasUser || !hasPassword && !hasSecret {
		return login, "", errors.New(`write {user: NAME, password: "${VARIABLE}"} or {user: NAME, secret: SECRET}, with quotes around a number`)
	}
	if err := project.CheckUser(user); err != nil {
		return login, "", err
	}
	if hasPassword {
		return project.SiteLogin{User: user}, password, project.CheckPassword(password)
	}
	if !isSecretName(secret) {
		return login, "", errors.New("secret must be the name of a secret of the cluster")
	}
	return project.SiteLogin{User: user, Secret: secret}, "", nil
}
