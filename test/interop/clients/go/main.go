// Runs the commands of ../programs.ts with the Go client.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"lockstep.invalid/lockstep"
	"lockstep.invalid/lockstep/otellockstep"
)

type object = map[string]any

type call struct {
	mu          sync.Mutex
	holds       []*lockstep.Hold
	work        context.Context
	outcome     string
	endings     chan string
	cancel      context.CancelFunc
	jobs, ended atomic.Int64
	isFinished  atomic.Bool
}

var (
	ctx      = context.Background()
	objects  sync.Map
	errWork  = errors.New("the work has failed")
	spans    = tracetest.NewSpanRecorder()
	provider = sdk.NewTracerProvider(sdk.WithSpanProcessor(spans))
	logs     logLines
	outcomes = map[error]string{
		lockstep.ErrBusy: "LockBusyError", lockstep.ErrUnreachable: "UnreachableError", lockstep.ErrRefused: "RefusedError",
		lockstep.ErrUnknownOutcome: "UnknownOutcomeError", lockstep.ErrClosed: "ClientClosedError",
		lockstep.ErrConflict: "ConflictError",
		lockstep.ErrInvalid:  "invalid", context.Canceled: "cancelled", errWork: "SyntaxError", nil: "ok"}
)

type logLines struct {
	sync.Mutex
	strings.Builder
}

func (l *logLines) Write(line []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	return l.Builder.Write(line)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func find[T any](id string) T {
	stored, _ := objects.Load(id)
	found, _ := stored.(T)
	return found
}

func outcomeOf(err error) string {
	if lost, ok := errors.AsType[*lockstep.LostError](err); ok && errors.Is(err, lockstep.ErrLost) {
		return "LockLostError " + string(lost.Reason)
	}
	for known, outcome := range outcomes {
		if errors.Is(err, known) {
			return outcome
		}
	}
	return err.Error()
}

func ms(count any) time.Duration { return time.Duration(count.(float64)) * time.Millisecond }

func connect(id string, given object) string {
	text := func(name string) string { value, _ := given[name].(string); return value }
	options := lockstep.Options{Endpoints: []string{text("endpoints")}, Timeout: ms(given["timeout"]),
		Grace: ms(given["grace"]) + 1, Secret: text("secret"), User: text("user"), Password: text("password"),
		Logger: slog.New(slog.NewTextHandler(&logs, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Tracer: otellockstep.Tracer(provider)}
	if files, ok := given["tls"].(object); ok {
		pair := must(tls.LoadX509KeyPair(files["cert"].(string), files["key"].(string)))
		options.TLS = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
		options.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(files["ca"].(string))))
	}
	open := func(options lockstep.Options) (*lockstep.Client, error) { return lockstep.Connect(ctx, options) }
	if given["lazy"] == true {
		open = lockstep.New
	}
	client, err := open(options)
	objects.Store(id, client)
	return outcomeOf(err)
}

func optionsOf(given object) (options []lockstep.LockOption) {
	for option, with := range map[string]func(time.Duration) lockstep.LockOption{
		"ttl": lockstep.WithTTL, "margin": lockstep.WithMargin, "wait": lockstep.WithWait} {
		if value, ok := given[option]; ok {
			options = append(options, with(ms(value)))
		}
	}
	if owner, ok := given["owner"].(string); ok {
		options = append(options, lockstep.WithOwner(owner))
	}
	return options
}

func begin(id, client, how string, names any, given object) {
	ctx, cancel := context.WithCancel(ctx)
	c := &call{outcome: "pending", endings: make(chan string, 16), cancel: cancel}
	objects.Store(id, c)
	go func() {
		err := c.run(ctx, find[*lockstep.Client](client), how, names, given, optionsOf(given))
		c.mu.Lock()
		defer c.mu.Unlock()
		c.outcome = outcomeOf(err)
	}()
}

func (c *call) run(ctx context.Context, client *lockstep.Client, how string, names any, given object, options []lockstep.LockOption) error {
	work := c.doWork
	if inner, ok := given["jobs"].(string); ok {
		work = func(ctx context.Context, hold *lockstep.Hold) error {
			return c.runJobs(ctx, hold, client, inner, options)
		}
	}
	name, _ := names.(string)
	switch how {
	case "lock":
		return client.WithLock(ctx, name, work, options...)
	case "lead":
		return client.Lead(ctx, name, work, options...)
	case "semaphore":
		return client.WithSemaphore(ctx, name, int(given["permits"].(float64)), work, options...)
	case "locks":
		var all []string
		for _, one := range names.([]any) {
			all = append(all, one.(string))
		}
		return client.WithLocks(ctx, all, work, options...)
	}
	hold, err := client.TryLock(ctx, name, options...)
	if err != nil {
		return err
	}
	return errors.Join(c.doWork(hold.Context(), hold), hold.Release())
}

func (c *call) note(ctx context.Context, hold *lockstep.Hold) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.holds, c.work = append(c.holds, hold), ctx
}

// runJobs is work as users write it, which obeys only its context.
func (c *call) runJobs(ctx context.Context, hold *lockstep.Hold, client *lockstep.Client, name string, options []lockstep.LockOption) error {
	c.note(ctx, hold)
	defer c.ended.Add(1)
	for ctx.Err() == nil && !c.isFinished.Load() {
		err := client.WithLock(ctx, name, func(ctx context.Context, _ *lockstep.Hold) error {
			c.jobs.Add(1)
			select {
			case <-ctx.Done():
			case <-c.endings:
			}
			return nil
		}, options...)
		if err != nil && !errors.Is(err, lockstep.ErrLost) {
			return err
		}
	}
	return nil
}

func (c *call) doWork(ctx context.Context, hold *lockstep.Hold) error {
	_, span := provider.Tracer("program").Start(ctx, "work")
	span.End()
	c.note(ctx, hold)
	if <-c.endings == "throw" {
		return errWork
	}
	return nil
}

func flagsOf(work context.Context, hold *lockstep.Hold) string {
	var flags []string
	select {
	case <-hold.Stopping():
		flags = append(flags, "stopping")
	default:
	}
	if work.Err() != nil {
		flags = append(flags, "signal")
	}
	if hold.Err() == nil {
		flags = append(flags, "valid")
	}
	return strings.Join(flags, " ")
}

func seen(id string) object {
	c := find[*call](id)
	c.mu.Lock()
	defer c.mu.Unlock()
	tokens, flags := []int64{}, ""
	for _, hold := range c.holds {
		tokens = append(tokens, hold.Token())
	}
	if len(c.holds) > 0 {
		flags = flagsOf(c.work, c.holds[len(c.holds)-1])
	}
	return object{"tokens": tokens, "flags": flags, "outcome": c.outcome,
		"jobs": c.jobs.Load(), "ended": c.ended.Load()}
}

func commit(id, key, value, remove string) string {
	c := find[*call](id)
	c.mu.Lock()
	hold := c.holds[len(c.holds)-1]
	c.mu.Unlock()
	_, err := hold.Commit(ctx, lockstep.Put(key, []byte(value)), lockstep.Delete(remove))
	return outcomeOf(err)
}

func leaderOf(leader *lockstep.Leader, err error) object {
	if must(leader, err) == nil {
		return nil
	}
	return object{"value": leader.Value, "token": leader.Token}
}

func resultOf[T any](value T, err error) any {
	if err != nil {
		return outcomeOf(err)
	}
	return value
}

func conditions(revision any) []lockstep.Condition {
	if revision == nil {
		return nil
	}
	return []lockstep.Condition{lockstep.IfRevision(int64(revision.(float64)))}
}

func shown(entry lockstep.Entry) object {
	return object{"key": entry.Key, "value": string(entry.Value), "revision": entry.Revision}
}

func follow(id, client, name string) {
	leaders := []object{}
	objects.Store(id, leaders)
	go func() {
		for leader, err := range find[*lockstep.Client](client).Leaders(ctx, name) {
			if err == nil {
				leaders = append(leaders, leaderOf(leader, nil))
				objects.Store(id, leaders)
			}
		}
	}()
}

func parse(keys map[string][]byte) (string, error) {
	var pairs []string
	for key, value := range keys {
		switch pairs = append(pairs, key+"="+string(value)); string(value) {
		case "bad":
			return "", errWork
		case "fatal":
			panic(errWork)
		}
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ","), nil
}

func watch(id, client, prefix string, initial ...any) string {
	var config *lockstep.Config[string]
	var err error
	if len(initial) > 0 && initial[0] != nil {
		config, err = lockstep.WatchConfigFrom(find[*lockstep.Client](client), prefix, initial[0].(string), parse)
	} else {
		config, err = lockstep.WatchConfig(ctx, find[*lockstep.Client](client), prefix, parse)
	}
	if err == nil {
		objects.Store(id, config)
		go func() {
			for value := range config.Values(ctx) {
				objects.Store(id+" value", value)
			}
		}()
	}
	return outcomeOf(err)
}

func telemetry() object {
	var ended []object
	for _, span := range spans.Ended() {
		one := object{"span": span.Name(), "id": span.SpanContext().SpanID().String(),
			"parent": span.Parent().SpanID().String(), "failed": span.Status().Code.String() == "Error"}
		for _, attribute := range span.Attributes() {
			one[string(attribute.Key)] = attribute.Value.AsString()
		}
		ended = append(ended, one)
	}
	logs.Lock()
	defer logs.Unlock()
	return object{"logs": logs.String(), "spans": ended}
}

var commands = object{
	"connect": connect, "begin": begin, "seen": seen, "commit": commit, "watch": watch, "telemetry": telemetry,
	"finish": func(id, how string) {
		find[*call](id).isFinished.Store(true)
		find[*call](id).endings <- how
	},
	"recipe": recipe, "turns": turns, "end": end, "watchedInstances": watchedInstances,
	"cancelRecipe": func(id string) { find[*recipeCall](id).cancel() },
	"instances":    func(client, name string) any { return resultOf(find[*lockstep.Client](client).Instances(ctx, name)) },
	"follow":       follow, "followed": find[[]object],
	"status": func(client string) lockstep.Status { return find[*lockstep.Client](client).Status() },
	"put": func(client, key, value string, revision any) any {
		return resultOf(find[*lockstep.Client](client).Put(ctx, key, []byte(value), conditions(revision)...))
	},
	"delete": func(client, key string, revision any) any {
		return resultOf(find[*lockstep.Client](client).Delete(ctx, key, conditions(revision)...))
	},
	"entry": func(client, key string) object {
		if entry := must(find[*lockstep.Client](client).Entry(ctx, key)); entry != nil {
			return shown(*entry)
		}
		return nil
	},
	"list": func(client, prefix string) any {
		entries, err := find[*lockstep.Client](client).List(ctx, prefix)
		all := []object{}
		for _, entry := range entries {
			all = append(all, shown(entry))
		}
		return resultOf(all, err)
	},
	"cancel": func(id string) { find[*call](id).cancel() },
	"close": func(id string) {
		if client := find[*lockstep.Client](id); client != nil {
			client.Close()
		}
	},
	"get": func(client, key string) any {
		value, exists, err := find[*lockstep.Client](client).Get(ctx, key)
		if !must(exists, err) {
			return nil
		}
		return string(value)
	},
	"leader": func(client, name string) object { return leaderOf(find[*lockstep.Client](client).Leader(ctx, name)) },
	"stepDown": func(client, name string) object {
		return leaderOf(find[*lockstep.Client](client).RequestStepDown(ctx, name))
	},
	"watched": func(id string) object {
		config := find[*lockstep.Config[string]](id)
		return object{"value": find[string](id + " value"), "connected": config.Connected(), "failed": config.Err() != nil}
	},
}

func answer(words []any) {
	var arguments []reflect.Value
	for _, word := range words[2:] {
		if word == nil {
			arguments = append(arguments, reflect.Zero(reflect.TypeFor[any]()))
		} else {
			arguments = append(arguments, reflect.ValueOf(word))
		}
	}
	reply := words[:1]
	for _, result := range reflect.ValueOf(commands[words[1].(string)]).Call(arguments) {
		reply = append(reply, result.Interface())
	}
	fmt.Printf("%s\n", must(json.Marshal(reply)))
}

func job(endpoints, name, script string) {
	client := must(lockstep.Connect(ctx, lockstep.Options{Endpoints: []string{endpoints}, Timeout: 2 * time.Minute, Grace: 1}))
	terminated, _ := signal.NotifyContext(ctx, syscall.SIGTERM)
	context.AfterFunc(terminated, func() { client.Close(); os.Exit(1) })
	must(client.Lock(ctx, name, lockstep.WithTTL(2*time.Minute)))
	shell := exec.Command("sh", "-c", script)
	shell.Stdout = os.Stdout
	must(0, shell.Run())
}

func main() {
	if len(os.Args) > 1 {
		job(os.Args[2], os.Args[3], os.Args[4])
	}
	for lines := json.NewDecoder(os.Stdin); lines.More(); {
		var words []any
		must(0, lines.Decode(&words))
		if words[1] == "begin" || words[1] == "follow" || words[1] == "recipe" { // The next line may refer to its call.
			answer(words)
		} else {
			go answer(words)
		}
	}
}
