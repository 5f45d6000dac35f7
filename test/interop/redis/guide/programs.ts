import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { JVM_FLAGS } from '../../../support/java.ts';
import { TOOLS, which } from '../../../support/tools.ts';
import { copyGoModule } from '../../drivers/runners.ts';
import { PYTHON } from '../lock-client.ts';

/**
 * Programs around the guide's snippets. Each takes the lock NAME at PORT, both from its
 * environment, and then runs its snippet for every line of input. It prints `token N`, or `lost`
 * and the error if there was one.
 */
export interface TokenProgram {
  readonly library: string;
  /** The snippet's title in the guide. */
  readonly title: string;
  /** The lock's key, with NAME for its name. */
  readonly key: string;
  /** Exists when the library is installed. */
  readonly installed: string;
  readonly isLong: boolean;
  /** The command line. `directory` is for source files. */
  command(code: string, directory: string): [string, ...string[]];
}

type Runner = Pick<TokenProgram, 'installed' | 'isLong' | 'command'>;

const node = (acquire: string, options = "{ keyPrefix: 'app:' }"): Runner => ({
  installed: process.execPath,
  isLong: false,
  command: (code) => [
    process.execPath,
    '--input-type=module',
    '-e',
    `import { createInterface } from 'node:readline';
    import { Redis } from 'ioredis';
    const [port, name] = [Number(process.env.PORT), process.env.NAME];
    const redis = new Redis(port, '127.0.0.1', ${options});
    ${acquire}
    for await (const line of createInterface({ input: process.stdin })) {
      ${code}
      console.log(token === null ? 'lost' : 'token ' + token);
    }`,
  ],
});

const python = (acquire: string, isLong = false): Runner => ({
  installed: PYTHON,
  isLong,
  command: (code) => [
    PYTHON,
    '-uc',
    `import os, sys, redis
port, name = int(os.environ["PORT"]), os.environ["NAME"]
r = redis.Redis("127.0.0.1", port)
${acquire}
for line in sys.stdin:
    try:
${code.replace(/^/gm, '        ')}
        print("lost" if token is None else f"token {token}")
    except RuntimeError as error:
        print("lost", error)`,
  ],
});

const php = (acquire: string): Runner => ({
  installed: '/usr/share/php/Illuminate/Cache',
  isLong: true,
  command: (code) => [
    'php',
    '-r',
    `[$port, $name] = [(int) getenv('PORT'), getenv('NAME')];
    ${acquire}
    while (fgets(STDIN) !== false) {
      try {
        ${code}
        echo $token === false ? "lost\\n" : "token $token\\n";
      } catch (RuntimeException $error) {
        echo 'lost ', $error->getMessage(), "\\n";
      }
    }`,
  ],
});

const go = (imports: string, acquire: string): Runner => ({
  installed: which('go') ?? 'go',
  isLong: true,
  command(code, directory) {
    copyGoModule(directory, 'guide');
    const source = `package main
      import ("bufio"; "context"; "fmt"; "os"; "time"; "github.com/redis/go-redis/v9"; ${imports})
      func main() {
        ctx, name := context.Background(), os.Getenv("NAME")
        client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Getenv("PORT")})
        ${acquire}
        for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
          ${code}
          if err == redis.Nil { fmt.Println("lost") } else if err != nil { panic(err) } else { fmt.Println("token", token) }
        }
      }`;
    writeFileSync(join(directory, 'main.go'), source);
    return ['env', 'CGO_ENABLED=0', 'go', 'run', '-C', directory, '-trimpath', '.'];
  },
});

const java = (libraries: string, acquire: string): Runner => ({
  installed: join(TOOLS, libraries),
  isLong: true,
  command(code, directory) {
    const source = `import java.time.*;
      public class Snippet {
        public static void main(String[] args) throws Exception {
          int port = Integer.parseInt(System.getenv("PORT"));
          String name = System.getenv("NAME");
          ${acquire}
          for (var lines = new java.util.Scanner(System.in); lines.hasNextLine(); lines.nextLine()) {
            try {
              ${code}
              System.out.println("token " + token);
            } catch (IllegalStateException | java.util.NoSuchElementException error) {
              System.out.println("lost " + error);
            }
          }
          System.exit(0);
        }
      }`;
    const file = join(directory, 'Snippet.java');
    writeFileSync(file, source);
    return ['java', ...JVM_FLAGS, '-cp', join(TOOLS, libraries, '*'), file];
  },
});

const SPRING = `
  var factory = new org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory("127.0.0.1", port);
  factory.afterPropertiesSet();
  factory.start();
  var template = new org.springframework.data.redis.core.StringRedisTemplate(factory);`;

export const shedLock = (safeUpdate: boolean): TokenProgram => ({
  library: 'ShedLock',
  title: 'ShedLock, built with safeUpdate(true)',
  key: 'job-lock:test:NAME',
  ...java(
    'java-locks',
    `${SPRING}
    String environment = "test";
    var lock = new net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider.Builder(factory)
      .environment(environment)${safeUpdate ? '.safeUpdate(true)' : ''}.build()
      .lock(new net.javacrumbs.shedlock.core.LockConfiguration(Instant.now(), name, Duration.ofMinutes(5), Duration.ZERO))
      .orElseThrow();`,
  ),
});

/** Its snippet takes the lock itself, and its tokens are its own. */
export const REDISSON: TokenProgram = {
  library: 'Redisson',
  title: 'Redisson, instead of getLock(name).lock()',
  key: 'NAME',
  ...java(
    'redisson',
    `var config = new org.redisson.config.Config();
    config.useSingleServer().setAddress("redis://127.0.0.1:" + port).setConnectionMinimumIdleSize(1);
    var redisson = org.redisson.Redisson.create(config);`,
  ),
};

const program = (library: string, title: string, key: string, runner: Runner): TokenProgram => ({
  library,
  title,
  key,
  ...runner,
});

/** With these, phpredis stores another text than the program gave it. */
const PHPREDIS_OPTIONS = {
  '': '',
  ' serializer': "'serializer' => Redis::SERIALIZER_PHP",
  ' compression': "'compression' => Redis::COMPRESSION_LZF",
  ' packed': "'serializer' => Redis::SERIALIZER_IGBINARY, 'compression' => Redis::COMPRESSION_LZF",
};

const DECODING = 'r = redis.Redis("127.0.0.1", port, decode_responses=True, protocol=3)';

export const PROGRAMS: readonly TokenProgram[] = [
  program(
    'ioredis',
    'ioredis with a keyPrefix',
    'app:NAME',
    node("const owner = 'me'; await redis.set(name, owner, 'PX', 300000, 'NX');"),
  ),
  ...['redlock', 'redlock-5'].map((library) =>
    program(
      library,
      'redlock 4 and 5',
      'app:NAME',
      node(`import Redlock from '${library}';
      const lock = await new Redlock([redis]).acquire([name], 300000);`),
    ),
  ),
  program(
    'ioredis stringNumbers',
    'ioredis with a keyPrefix',
    'NAME',
    node(
      "const owner = 'me'; await redis.set(name, owner, 'PX', 300000, 'NX');",
      '{ stringNumbers: true, enableAutoPipelining: true }',
    ),
  ),
  program(
    'redis-semaphore',
    'redis-semaphore Mutex',
    'app:mutex:NAME',
    node(`import { Mutex } from 'redis-semaphore';
    const mutex = new Mutex(redis, name, { lockTimeout: 300000 });
    await mutex.acquire();`),
  ),
  program(
    'BullMQ',
    'BullMQ, in a processor (job, lockId)',
    'bull:NAME:1:lock',
    node(
      `import { Queue, Worker } from 'bullmq';
      const options = { connection: { host: '127.0.0.1', port }, lockDuration: 300000 };
      await new Queue(name, options).add('job', {});
      const [job, lockId] = await new Promise((started) => {
        new Worker(name, (...args) => new Promise(() => started(args)), options);
      });`,
      '{}',
    ),
  ),
  program(
    'BullMQ prefix',
    'BullMQ, in a processor (job, lockId)',
    '{shop}:NAME:1:lock',
    node(
      `import { Queue, Worker } from 'bullmq';
      const options = { connection: { host: '127.0.0.1', port }, prefix: '{shop}', lockDuration: 300000 };
      await new Queue(name, options).add('job', {});
      const [job, lockId] = await new Promise((started) => {
        new Worker(name, (...args) => new Promise(() => started(args)), options);
      });`,
      '{}',
    ),
  ),
  program(
    'redis-py SET',
    'redis-py, after r.set(name, owner, nx=True, px=30000)',
    'NAME',
    python('owner = "me"; r.set(name, owner, nx=True, px=30000)'),
  ),
  program(
    'redis-py Lock',
    'redis-py Lock and django-redis cache.lock',
    'NAME',
    python('lock = r.lock(name, timeout=300); lock.acquire()'),
  ),
  program(
    'django-redis',
    'redis-py Lock and django-redis cache.lock',
    ':1:NAME',
    python(
      `from django.conf import settings; from django.core.cache import cache
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{port}/0"}})
lock = cache.lock(name, timeout=300); lock.acquire()`,
      true,
    ),
  ),
  program(
    'python-redis-lock',
    'python-redis-lock',
    'lock:NAME',
    python('import redis_lock; lock = redis_lock.Lock(r, name, expire=300); lock.acquire()'),
  ),
  program(
    'redis-py decoding',
    'redis-py Lock and django-redis cache.lock',
    'NAME',
    python(`${DECODING}; lock = r.lock(name, timeout=300, thread_local=False); lock.acquire()`),
  ),
  program(
    'python-redis-lock decoding',
    'python-redis-lock',
    'lock:NAME',
    python(
      `${DECODING}; import redis_lock; lock = redis_lock.Lock(r, name, expire=300, id="host-1"); lock.acquire()`,
    ),
  ),
  program(
    'django-redis compressor',
    'redis-py Lock and django-redis cache.lock',
    'shop:2:NAME',
    python(
      `from django.conf import settings; from django.core.cache import cache
options = {"COMPRESSOR": "django_redis.compressors.zlib.ZlibCompressor", "SERIALIZER": "django_redis.serializers.json.JSONSerializer"}
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{port}/0", "KEY_PREFIX": "shop", "VERSION": 2, "OPTIONS": options}})
lock = cache.lock(name, timeout=300); lock.acquire()`,
      true,
    ),
  ),
  program(
    'redlock-py',
    'redlock-py',
    'NAME',
    python('import redlock; lock = redlock.Redlock([r]).lock(name, 300000)', true),
  ),
  program(
    'pottery',
    'pottery Redlock',
    'redlock:NAME',
    python(
      'import pottery; lock = pottery.Redlock(key=name, masters={r}, auto_release_time=300); lock.acquire()',
      true,
    ),
  ),
  program(
    'redsync',
    'redsync',
    'NAME',
    go(
      '"github.com/go-redsync/redsync/v4"; "github.com/go-redsync/redsync/v4/redis/goredis/v9"',
      `mutex := redsync.New(goredis.NewPool(client)).NewMutex(name, redsync.WithExpiry(time.Hour))
      if err := mutex.Lock(); err != nil { panic(err) }`,
    ),
  ),
  program(
    'redislock',
    'bsm/redislock',
    'NAME',
    go(
      'redislock "lockstep.invalid/redislock-0.9"',
      'lock, _ := redislock.Obtain(ctx, client, name, time.Hour, &redislock.Options{Metadata: "host-1"})',
    ),
  ),
  ...Object.entries(PHPREDIS_OPTIONS).flatMap(([name, options]) => [
    program(
      `Laravel${name}`,
      'Laravel Cache::lock',
      'app:cache:NAME',
      php(`require 'Illuminate/Cache/autoload.php';
      require 'Illuminate/Redis/autoload.php';
      $config = ['options' => ['prefix' => 'app:', ${options}], 'default' => ['host' => '127.0.0.1', 'port' => $port]];
      $store = new Illuminate\\Cache\\RedisStore(new Illuminate\\Redis\\RedisManager(null, 'phpredis', $config), 'cache');
      $client = $store->lockConnection()->client();
      $lock = $store->lock($name, 300);
      $lock->get();`),
    ),
    program(
      `Symfony${name}`,
      'Symfony Lock',
      'app:NAME',
      php(`require 'Symfony/Component/Lock/autoload.php';
      $client = new Redis();
      $client->connect('127.0.0.1', $port);
      foreach (['prefix' => 'app:', ${options}] as $option => $value)
        $client->setOption(constant('Redis::OPT_' . strtoupper($option)), $value);
      $store = new Symfony\\Component\\Lock\\Store\\RedisStore($client);
      $lock = (new Symfony\\Component\\Lock\\LockFactory($store))->createLock($name, 300, false);
      $lock->acquire();`),
    ),
  ]),
  program(
    'Spring',
    'Spring Integration RedisLockRegistry',
    'spring:NAME',
    java(
      'java-locks',
      `${SPRING}
      String registryKey = "spring";
      var registry = new org.springframework.integration.redis.util.RedisLockRegistry(factory, registryKey);
      registry.obtain(name).lock();`,
    ),
  ),
  shedLock(true),
];
