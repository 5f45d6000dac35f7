<?php
// The PHP rows of the lock matrix. ../driver.ts describes the protocol. One process serves one
// contender, because PHP has no threads.

use Illuminate\Cache\RedisStore as CacheStore;
use Illuminate\Redis\RedisManager;
use malkusch\lock\mutex\PHPRedisMutex;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

require_once 'Symfony/Component/Lock/autoload.php';
require_once 'Illuminate/Cache/autoload.php';
require_once 'Illuminate/Redis/autoload.php';
require_once 'Malkusch/Lock/autoload.php';

[$contender, , $recipe, $name] = explode(' ', trim(fgets(STDIN)));
[$host, $port] = explode(':', getenv('REDIS'));
$seconds = intdiv((int) getenv('LEASE_MS'), 1000);

/** Reports the lock as held, and returns when it is to be released. */
function hold(?callable $renew = null): void
{
    global $contender;
    echo "$contender ok\n";
    while (str_contains(fgets(STDIN), 'renew')) {
        $renew();
        echo "$contender ok\n";
    }
}

try {
    $redis = new Redis();
    $redis->connect($host, (int) $port);
    if ($recipe === 'php-lock') {
        (new PHPRedisMutex([$redis], $name, $seconds))->synchronized(fn () => hold());
    } elseif ($recipe === 'Laravel') {
        $manager = new RedisManager(null, 'phpredis', ['default' => ['host' => $host, 'port' => $port]]);
        (new CacheStore($manager))->lock($name, $seconds)->block($seconds, fn () => hold());
    } else {
        $lock = (new LockFactory(new RedisStore($redis)))->createLock($name, $seconds, false);
        $recipe === 'Symfony/acquireRead' ? $lock->acquireRead(true) : $lock->acquire(true);
        hold(fn () => $lock->refresh());
        $lock->release();
    }
    echo "$contender ok\n";
} catch (Throwable $failure) {
    $cause = $failure->getPrevious()?->getMessage();
    echo "$contender error " . strtr("{$failure->getMessage()} $cause", "\n", ' ') . "\n";
}
