package lockstep

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Options configure a [Client]. The zero value connects to a local member.
type Options struct {
	// Endpoints are the members' etcd addresses, as host:port or https://host:port. They are tried
	// in order. An entry may list several with commas. Default: 127.0.0.1:2379.
	Endpoints []string
	// TLS turns TLS on for all endpoints. Without it, https:// trusts the system's CAs.
	TLS *tls.Config
	// Secret is a tenant's secret. Lock names then begin with the tenant's prefix.
	Secret string
	// User and Password name an etcd user, who must be able to read and write the prefix NAME/.
	User, Password string
	// Timeout is how long a request keeps trying members. Default: 10 seconds.
	Timeout time.Duration
	// Grace is how long a hold is still renewed after its holder was asked to stop. Default: 5 seconds.
	Grace time.Duration
	// Logger gets connections, failovers, slow waits and losses. Default: [slog.Default].
	Logger *slog.Logger
	// Tracer records each wait and each hold as a span. Package otellockstep has one.
	Tracer Tracer
}

const durationMax = 24 * 24 * time.Hour

var (
	endpointPattern = regexp.MustCompile(`^(?:(https?)://)?((?:[\w-]+\.?)+|\[([\da-f:.]+)\])(?::(\d{1,5}))?/?$`)
	secretPattern   = regexp.MustCompile(`^lst_[\da-f]{40}$`)
	defaultOwner    = hostAndProcess()
)

type endpoint struct {
	address string
	tls     *tls.Config
}

// complete checks the options, and fills in the defaults.
func (o *Options) complete() error {
	o.Timeout, o.Grace = cmp.Or(o.Timeout, 10*time.Second), cmp.Or(o.Grace, 5*time.Second)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	hasSecret := o.Secret != ""
	o.Secret = strings.TrimSpace(o.Secret)
	switch {
	case hasSecret && !secretPattern.MatchString(o.Secret):
		return invalid("Secret must be as `lockstep tenant add` prints it")
	case hasSecret && o.User+o.Password != "":
		return invalid("give a Secret or a User, not both")
	case (o.User == "") != (o.Password == ""):
		return invalid("User and Password must be given together")
	case !utf8.ValidString(o.User) || !utf8.ValidString(o.Password):
		return invalid("User and Password must be UTF-8")
	}
	return cmp.Or(checkDuration("Timeout", o.Timeout, 100*time.Millisecond, durationMax),
		checkDuration("Grace", o.Grace, 0, durationMax))
}

func (o *Options) endpoints() (all []endpoint, err error) {
	list := "127.0.0.1:2379"
	if o.Endpoints != nil {
		list = strings.Join(o.Endpoints, ",")
	}
	for text := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		one, err := parseEndpoint(text, o.TLS.Clone())
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	if len(all) == 0 {
		return nil, invalid("Endpoints is empty; give at least one host:port")
	}
	return all, nil
}

func parseEndpoint(text string, config *tls.Config) (endpoint, error) {
	if strings.Contains(text, "@") { // The messages below would print the password.
		return endpoint{}, invalid("give the password or secret as an option, not in an endpoint")
	}
	malformed := invalid("endpoint %q must be host:port or https://host:port", text)
	match := endpointPattern.FindStringSubmatch(strings.ToLower(text))
	if match == nil {
		return endpoint{}, malformed
	}
	scheme, host, ipv6 := match[1], match[2], match[3]
	port, _ := strconv.Atoi(cmp.Or(match[4], "2379"))
	if ip, _ := netip.ParseAddr(ipv6); port < 1 || port > 65535 || ipv6 != "" && !ip.Is6() {
		return endpoint{}, malformed
	}
	if scheme == "http" && config != nil {
		return endpoint{}, invalid("endpoint %q contradicts the option TLS", text)
	}
	if scheme == "https" && config == nil {
		config = &tls.Config{}
	}
	return endpoint{fmt.Sprintf("%s:%d", host, port), config}, nil
}

// A LockOption configures one call that takes a lock or a permit, or that leads, schedules or shares.
type LockOption func(*claim)

// WithTTL sets how long the lock outlives its last renewal. It is rounded up to seconds, and the
// cluster may raise it to its minimum. Default: 15 seconds.
func WithTTL(ttl time.Duration) LockOption { return func(c *claim) { c.ttl = ttl } }

// WithMargin sets how long before a possible expiry the hold's context is cancelled: the time that
// the work has to stop. Default: a third of the TTL.
func WithMargin(margin time.Duration) LockOption {
	return func(c *claim) { c.margin, c.hasMargin = margin, true }
}

// WithWait limits the wait in the queue, which then ends with [ErrBusy]. Unlike a context's
// deadline, it does not limit the work.
func WithWait(wait time.Duration) LockOption {
	return func(c *claim) { c.wait, c.hasWait = wait, true }
}

// WithOwner sets the name that the console shows, and that [Client.Leader] returns.
// Default: hostname:pid.
func WithOwner(owner string) LockOption { return func(c *claim) { c.owner = owner } }

func checkText(what, text string) error {
	if text == "" || !utf8.ValidString(text) {
		return invalid("%s must be UTF-8 text, and not empty", what)
	}
	return nil
}

func checkDuration(what string, value, least, most time.Duration) error {
	if value < least || value > most {
		return invalid("%s must be from %v to %v, not %v", what, least, most, value)
	}
	return nil
}

func hostAndProcess() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("%s:%d", strings.ToValidUTF8(host, "?"), os.Getpid())
}
