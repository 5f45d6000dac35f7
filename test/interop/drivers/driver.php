<?php
// The PHP driver. driver.ts describes the protocol. One process serves one contender, because PHP
// has no threads. `matrix` and `leases` are what the files of those names are in other languages.

use Illuminate\Cache\RedisStore as CacheStore;
use Illuminate\Redis\RedisManager;
use malkusch\lock\mutex\PHPRedisMutex;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

require_once 'Symfony/Component/Lock/autoload.php';
require_once 'Illuminate/Cache/autoload.php';
require_once 'Illuminate/Redis/autoload.php';

/** The words after the contender's ID. */
function request(): array
{
    $words = explode(' ', trim(fgets(STDIN) ?: exit));
    $GLOBALS['contender'] = array_shift($words);
    return $words;
}

function answer(callable $call): void
{
    try {
        $reply = $call() === false ? 'no' : 'ok';
    } catch (Throwable $failure) {
        $reply = 'error ' . get_class($failure) . ": {$failure->getMessage()} {$failure->getPrevious()?->getMessage()}";
    }
    echo "{$GLOBALS['contender']} " . strtr($reply, "\n", ' ') . "\n";
}

function phpRedis(string $address): Redis
{
    [$host, $port] = explode(':', $address);
    $redis = new Redis();
    $redis->connect($host, (int) $port);
    return $redis;
}

function laravel(string $address): CacheStore
{
    [$host, $port] = explode(':', $address);
    return new CacheStore(new RedisManager(null, 'phpredis', ['default' => ['host' => $host, 'port' => $port]]));
}

/** Reports the lock as held, and returns when it is to be released. */
function hold(?callable $renew = null): void
{
    answer(fn () => true);
    while (request()[0] === 'renew') answer($renew);
}

function matrix(string $recipe, string $name): void
{
    [$address, $seconds] = [getenv('REDIS'), intdiv((int) getenv('LEASE_MS'), 1000)];
    if ($recipe === 'php-lock') {
        (new PHPRedisMutex([phpRedis($address)], $name, $seconds))->synchronized(fn () => hold());
    } elseif ($recipe === 'Laravel') {
        laravel($address)->lock($name, $seconds)->block($seconds, fn () => hold());
    } else {
        $lock = (new LockFactory(new RedisStore(phpRedis($address))))->createLock($name, $seconds, false);
        $recipe === 'Symfony/acquireRead' ? $lock->acquireRead(true) : $lock->acquire(true);
        hold(fn () => $lock->refresh());
        $lock->release();
    }
}

function leases(string $library, string $address): void
{
    $store = $library === 'Symfony' ? new LockFactory(new RedisStore(phpRedis($address))) : laravel($address);
    $held = [];
    $run = function (string $call, string $name, int $ms = 0) use (&$held, $library, $store) {
        if ($call === 'release') return $held[$name]->release();
        if ($call === 'extend') return $held[$name]->refresh($ms / 1000);
        if ($library === 'Symfony') return ($held[$name] = $store->createLock($name, $ms / 1000, false))->acquire();
        return ($held[$name] = $store->lock($name, (int) ceil($ms / 1000)))->get();
    };
    for (answer(fn () => true); $words = request();) answer(fn () => $run(...$words));
}

[, $file, $recipe, $argument] = request();
if ($recipe === 'php-lock') require_once 'Malkusch/Lock/autoload.php';
answer(fn () => $file($recipe, $argument));
