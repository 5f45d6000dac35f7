require 'sidekiq'
require 'sidekiq/api'

JOBS = Integer(ENV['JOBS'])
FAILED = {}
DONE = []

class Job
  include Sidekiq::Job
  sidekiq_retry_in { 86_400 }

  def perform(number)
    return DONE << number if FAILED[number]

    FAILED[number] = true
    raise 'the first attempt fails'
  end
end

worker = Sidekiq.configure_embed do |config|
  config.logger.level = Logger::ERROR
  config.error_handlers.replace([->(error, _, _) { warn error.inspect unless error.instance_of?(RuntimeError) }])
  config.queues = ['default']
  config.concurrency = 5
end
arguments = Array.new(JOBS) { |number| [number] }

Job.perform_bulk(arguments)
worker.run
sleep 0.2 while Sidekiq::RetrySet.new.size < JOBS
Sidekiq::RetrySet.new.retry_all
sleep 0.2 while DONE.size < JOBS
worker.stop

Job.perform_bulk(arguments)
queue = Sidekiq::Queue.new
queued = queue.size
queue.clear
puts JSON.generate(done: DONE.size, distinct: DONE.uniq.size, retried: FAILED.size, queued: queued, left: queue.size)
