# The Ruby driver. driver.ts describes the protocol. One process serves one contender, with the lock
# that the Ruby form of Redlock has. ../redis/lock-client.ts describes the calls.
require 'redis'
require 'securerandom'

id, *, address = $stdin.gets.split
host, port = address.split(':')
redis = Redis.new(host: host, port: port.to_i, reconnect_attempts: 0)
owner = SecureRandom.uuid

# One script takes a free lock, if it may, and extends one's own.
TAKE = <<~LUA.freeze
  local present = redis.call('get', KEYS[1])
  if present == ARGV[1] or (not present and ARGV[3] == 'yes') then
    return redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2])
  end
LUA
RELEASE = <<~LUA.freeze
  return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0
LUA

# As its scripts are run everywhere: by digest, with the text only when that is unknown.
run = lambda do |script, *words|
  redis.evalsha(Digest::SHA1.hexdigest(script), *words)
rescue Redis::CommandError => e
  raise unless e.message.start_with?('NOSCRIPT')

  redis.eval(script, *words)
end

$stdout.sync = true
puts "#{id} ok"
$stdin.each_line do |line|
  _, operation, name, ms = line.split
  done =
    if operation == 'release'
      run.call(RELEASE, [name], [owner]) == 1
    elsif operation == 'acquire' && redis.get(name) == owner
      false
    else
      run.call(TAKE, [name], [owner, ms, operation == 'acquire' ? 'yes' : 'no']) == 'OK'
    end
  puts "#{id} #{done ? 'ok' : 'no'}"
rescue Redis::BaseError => e
  puts "#{id} error #{e.message.lines.first}"
end
