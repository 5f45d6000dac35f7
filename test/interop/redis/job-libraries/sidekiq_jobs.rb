# `sidekiq -r sidekiq_jobs.rb` runs the jobs, and `ruby sidekiq_jobs.rb KIND` sends one.
require 'sidekiq'

class Job
  include Sidekiq::Job

  def perform(kind)
    is_first = File.readlines(ENV['ATTEMPTS']).none? { |line| line.start_with?("#{kind} ") }
    File.write(ENV['ATTEMPTS'], "#{kind} #{Process.pid} #{(Time.now.to_f * 1000).round}\n", mode: 'a')
    raise 'the first attempt fails' if is_first && kind == 'failing'
    sleep 600 if is_first && kind == 'stuck'
  end
end

if $PROGRAM_NAME == __FILE__
  kind = ARGV[0]
  kind == 'scheduled' ? Job.perform_in(ENV['DELAY_MS'].to_i / 1000, kind) : Job.perform_async(kind)
end
